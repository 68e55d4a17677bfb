package tour_test

import (
	"testing"

	"github.com/go-cyborg/cyborg/client"
	"github.com/go-cyborg/cyborg/daemons/internal/test/scene"
)

func TestReportedDevicesAreListedAndSchedulable(t *testing.T) {
	scene.RunBay(t, describeGPUs(`, "resource_class": "PGPU"`), func(b scene.Bay) {
		b.WantFree("1b", "2b")
		if got := b.Host.Provider(firstGPU).Units(); got.Class != "PGPU" {
			b.Errorf("Placement has %+v, want the class PGPU", got)
		}

		devices, err := b.Client.ListDevices(b.Context(), client.DeviceFilter{Hostname: "cn1"})
		b.Must(err)
		if len(devices) != 2 {
			b.Errorf("the API lists %+v, want two devices", devices)
		}
		scene.WantOutput(b.Cloud, "device list", exitOK, firstGPU, secondGPU, "10de:20b5", "free")
	})
}

func TestUnchangedHostOnlyChecksInUntilItGetsANewCard(t *testing.T) {
	scene.RunBay(t, describeGPUs(""), func(b scene.Bay) {
		b.Host.AwaitQuietPeriod()

		b.Host.Hardware.Devices += scene.ListGPUs("3b slot=3 iommu=3")
		b.Host.ApplyHardware()
		if period := b.Host.AwaitPeriod(); period.Reports == 0 {
			b.Errorf("the next period is %+v, want a report", period)
		}
		awaitFree(b, b.At("3b"), 1)
	})
}
