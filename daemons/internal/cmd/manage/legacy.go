package manage

import (
	"context"

	"github.com/go-cyborg/cyborg/daemons/internal/cli"
)

// ConductorCommands returns the commands that were released as part of cyborg-conductor, in their original spelling.
func (t Tool) ConductorCommands() []cli.Command {
	alias := func(c cli.Command, use, example, current string) cli.Command {
		c.Use, c.Example, c.Short, c.Flags = use, "cyborg-conductor "+example, c.Short+" (now "+Program+" "+current+")", nil
		return c
	}
	plan := alias(t.hostPlanCommand(), "plan --hostname HOST", "plan --hostname compute-1", "host plan")
	plan.MinArgs, plan.MaxArgs = 0, 0
	runPlan := t.withPlacement((*session).planHost)
	plan.Run = func(ctx context.Context, call *cli.Call) error {
		if call.Args = []string{call.String("hostname")}; call.Args[0] == "" {
			return cli.Usagef("--hostname is required")
		}
		return runPlan(ctx, call)
	}
	forget := alias(t.hostForgetCommand(), "forget-host HOST", "forget-host compute-1", "host forget")
	forget.Run = t.withPlacement((*session).forgetHost) // succeeds for an unknown host
	nvme := alias(t.nvmeListCommand(), "nvme", "nvme --json", "nvme list")
	nvme.Commands = []cli.Command{
		alias(t.nvmeRetryCommand(), "retry DEVICE", "nvme retry "+exampleUUID, "nvme retry"),
		alias(t.nvmeForceCommand(), "force-available DEVICE --force", "nvme force-available "+exampleUUID+" --force", "nvme force-available"),
	}
	commands := []cli.Command{
		plan, forget, nvme,
		alias(t.operationListCommand(), "steps", "steps --json", "operation list"),
		alias(t.operationReleaseCommand(), "release-step HANDLE", "release-step "+exampleUUID, "operation release"),
	}
	for i := range commands { // in released versions, every command accepted all of these flags
		commands[i].Flags = append(cli.OutputFlags(),
			cli.StringFlag("hostname", "plan: name of the host"),
			cli.StringFlag("report", "plan: "+reportHelp),
			cli.BoolFlag("orphans", "forget-host: "+orphansHelp),
			cli.BoolFlag("force", "release-step, nvme force-available: override the safety check"))
	}
	return commands
}
