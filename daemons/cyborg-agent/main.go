// Command cyborg-agent finds the accelerators of a compute host and reports them to the conductor.
//
//	cyborg-agent [--config-file FILE]... [check-config | sample-config | explain | report | nvme]
package main

import (
	"context"
	"os"

	"github.com/go-cyborg/cyborg/daemons/agent/agentmain"
)

func main() {
	os.Exit(agentmain.Run(context.Background(), agentmain.Config{Sysfs: "/sys"}))
}
