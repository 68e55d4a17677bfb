// Command cyborg-conductor owns persisted state: it stores reports, carries out accelerator requests and runs object
// methods for agents.
//
//	cyborg-conductor [--config-file FILE]... [check-config | sample-config | plan | forget-host | steps | release-step | nvme]
package main

import (
	"context"
	"os"

	conductorcmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/conductor"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
)

func main() {
	home, _ := os.UserHomeDir() // none: ~ is not looked at
	os.Exit(conductorcmd.Daemon{}.Main(context.Background(), service.Invocation{
		Args: os.Args[1:], Environ: os.Environ(), Home: home, Stdout: os.Stdout, Stderr: os.Stderr,
	}))
}
