package tour_test

import (
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/test/scene"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

func TestDisabledDeviceIsUnschedulableUntilItIsEnabled(t *testing.T) {
	scene.RunBay(t, describeGPUs(""), func(b scene.Bay) {
		b.MustManage("device", "disable", "cn1", firstGPU, "--reason", "noisy fan")
		b.Host.AwaitPeriod()
		b.WantFree("2b")
		scene.WantOutput(b.Cloud, "audit-log", exitOK, "noisy fan")

		b.MustManage("device", "enable", "cn1", firstGPU)
		b.WantFree("1b", "2b")
	})
}

func TestDrainedHostKeepsItsServersAndGetsNoNewOnes(t *testing.T) {
	scene.RunBay(t, describeGPUs(""), func(b scene.Bay) {
		server := b.Boot(b.Host.Provider(firstGPU))

		b.MustManage("host", "drain", "cn1", "--reason", "firmware update")
		b.Host.AwaitPeriod()
		b.WantFree()
		b.WantStart(server, firstGPU)

		b.MustManage("host", "resume", "cn1")
		b.WantFree("2b")
	})
}

func TestRenamedHostKeepsItsDevicesAndServers(t *testing.T) {
	const newName = "cn1.example"
	scene.RunBay(t, describeGPUs(""), func(b scene.Bay) {
		server := b.Boot(b.Host.Provider(firstGPU))

		b.Must(b.Placement.RenameProvider(b.Host.Root, newName))
		b.Nova.Update(server.ID, func(n *testcloud.NovaServer) { n.Node = newName })
		b.Host.Hardware.Config += "[agent]\nresource_provider_name = " + newName + "\n"
		b.Host.StartAgent()

		awaitOutput(b, "device list --host "+newName, server.ID)
		b.WantStart(server, firstGPU)
		b.WantFree("2b")
	})
}

func TestHostIsForgottenOnlyAfterItsLastServer(t *testing.T) {
	scene.RunBay(t, describeGPUs(""), func(b scene.Bay) {
		server := b.Boot(b.Host.Provider(firstGPU))
		b.Host.StopAgent()
		scene.WantOutput(b.Cloud, "host forget cn1", exitFailed, "it still has: device "+firstGPU)

		server.Delete()
		scene.WantOutput(b.Cloud, "host forget cn1", exitOK, "removed 2 devices")
		b.WantFree()
	})
}
