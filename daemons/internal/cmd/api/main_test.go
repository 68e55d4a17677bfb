package api_test

import (
	"context"
	"os"
	"testing"

	"go.uber.org/goleak"

	conductorcmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/conductor"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
)

// conductorEnv makes the test binary a conductor, which can be killed.
const conductorEnv = "CYBORG_TEST_CONDUCTOR"

func TestMain(m *testing.M) {
	if os.Getenv(conductorEnv) != "" {
		os.Exit(conductorcmd.Daemon{}.Main(context.Background(), service.Invocation{
			Args: os.Args[1:], Environ: os.Environ(), Stdout: os.Stdout, Stderr: os.Stderr,
		}))
	}
	goleak.VerifyTestMain(m)
}
