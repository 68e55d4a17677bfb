// Command cyborg-api serves the accelerator API, version 2, to the openstack command, Nova and SDKs.
//
//	cyborg-api [--config-file FILE]... [check-config | sample-config]
//	cyborg-api policy list --role member
package main

import (
	"context"
	"os"
	"runtime/debug"

	apicmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/api"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
)

// memory is what the process keeps below while it can: thousands of clients at once leave more garbage than data behind.
const memory = 200 << 20

func main() {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(memory)
	}
	home, _ := os.UserHomeDir() // none: ~ is not looked at
	os.Exit(apicmd.Main(context.Background(), service.Invocation{
		Args: os.Args[1:], Environ: os.Environ(), Home: home, Stdout: os.Stdout, Stderr: os.Stderr,
	}))
}
