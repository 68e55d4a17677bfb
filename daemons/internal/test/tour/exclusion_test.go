package tour_test

import (
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/test/scene"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

func TestExcludedCardIsNotSchedulable(t *testing.T) {
	hardware := describeGPUs("")
	hardware.Config += "[pci]\nexclude_list = " + secondGPU + "\n"
	scene.RunBay(t, hardware, func(b scene.Bay) {
		b.WantFree("1b")
	})
}

func TestClassGuardKeepsDrivesFromThePCIDriver(t *testing.T) {
	scene.RunBay(t, describeGPUs(""), func(b scene.Bay) {
		// The rule also matches a new NVMe controller, which pci_driver cannot erase.
		b.Host.Hardware.Devices += testcloud.Drive + "  10de  0001  010802  nvme  0\n"
		b.Host.Reboot()
		wantAgentRefusal(b, testcloud.Drive)

		b.Host.Hardware.Config += "[pci]\nexclude_list = " + testcloud.Drive + "\n"
		b.Host.StartAgent()
		b.Host.AwaitPeriod()
		b.WantFree("1b", "2b")
	})
}

func TestBoundVirtualFunctionExcludesItsPhysicalFunction(t *testing.T) {
	scene.RunBay(t, testcloud.StandardHardware(), func(b scene.Bay) {
		card := b.Host.Provider(testcloud.PhysicalFunction)
		server := b.Boot(b.Host.Provider(testcloud.VirtualFunction1))
		awaitFree(b, card, 0)
		awaitFree(b, b.Host.Provider(testcloud.VirtualFunction2), 1)

		rival := b.NewServer()
		if err := rival.Bind(card); err == nil {
			b.Error("the physical function is bound, want a refusal")
		}
		rival.Delete()

		server.Delete()
		awaitFree(b, card, 1)
		b.WantStart(b.Boot(card), testcloud.PhysicalFunction)
	})
}
