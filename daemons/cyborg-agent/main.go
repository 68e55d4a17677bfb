// Command cyborg-agent finds the accelerators of a compute host and reports them to the conductor.
//
//	cyborg-agent [--config-file FILE]... [check-config | sample-config | explain | report | nvme]
package main

import (
	"context"
	"os"

	agentcmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/agent"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
)

func main() {
	home, _ := os.UserHomeDir() // without a home directory, only /etc is searched
	os.Exit(agentcmd.Daemon{Sysfs: "/sys"}.Main(context.Background(), service.Invocation{
		Args: os.Args[1:], Environ: os.Environ(), Home: home, Stdout: os.Stdout, Stderr: os.Stderr,
	}))
}
