package tour_test

import (
	"testing"

	agentcmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/agent"
	"github.com/go-cyborg/cyborg/daemons/internal/test/scene"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
	"github.com/go-cyborg/cyborg/rpc"
)

// withConductorCap limits the agent's calls as "[upgrade_levels] conductor = 1.0" does. The rig does not read that option.
func withConductorCap(hardware testcloud.Hardware) testcloud.Hardware {
	hardware.Adjust = func(e *agentcmd.Embedding) { e.Connect.Cap = rpc.Version{Major: 1, Minor: 0} }
	return hardware
}

func TestConductorCapAllowsReportsButNoObjectIndirection(t *testing.T) {
	scene.RunBay(t, withConductorCap(describeGPUs("")), func(b scene.Bay) {
		b.WantFree("1b", "2b")

		// The managed mode needs object indirection, which version 1.0 lacks.
		b.Host.Hardware = withConductorCap(describeGPUs(unmanagedKey))
		wantAgentRefusal(b, "needs conductor RPC version 1.1")

		// The operator has upgraded all conductors, and removes the cap.
		b.Host.Hardware = describeGPUs(unmanagedKey)
		b.Host.StartAgent()
		b.Host.AwaitPeriod()
		wantManaged(b, b.Boot(b.Host.Provider(firstGPU)), "false")
	})
}

func TestAgentCapPreventsTheBindOfADrive(t *testing.T) {
	testcloud.Run(t, testcloud.Options{Config: "[upgrade_levels]\nagent = 1.0\n"}, func(c *testcloud.Cloud) {
		b := scene.Bay{Cloud: c, Host: c.AddHost("cn1", testcloud.Drives(testcloud.Drive))}
		drive := b.Host.Provider(testcloud.Drive)

		// Version 1.0 has no call that requests an erase.
		server := b.NewServer()
		b.Must(server.Allocate(drive))
		if err := server.Bind(drive); err == nil {
			b.Error("the drive is bound, want a refusal")
		}
		server.Delete()
		awaitOutput(b, "health", "agent_cap_too_low")
	})
}
