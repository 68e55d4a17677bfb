package instances_test

import (
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
)

func TestUnselectedDriveWithABinarySerialNumberStopsNoReport(t *testing.T) {
	hardware := testcloud.Hardware{
		Devices: listGPUs("1b slot=1"), Config: allGPUs, Drives: map[string]nvmesim.Config{testcloud.Drive: {Serial: "S\xff\xfe"}},
	}
	runBay(t, hardware, func(b bay) {
		b.wantFree("1b")
		b.wantProblem()
	})
}

func TestCardsAreFollowedByBinaryEvidence(t *testing.T) {
	t.Parallel()
	for _, evidence := range []string{"slot", "serial"} {
		t.Run(evidence, func(t *testing.T) {
			runGPUs(t, []string{"1b " + evidence + "=\xfe", "2b " + evidence + "=\xff"}, func(b bay) {
				server := b.Boot(b.at("1b"))
				b.renumber(map[string]string{"1b": "2b", "2b": "1b"})
				b.wantStart(server, onBus("2b"))
				b.wantFree("1b")
			})
		})
	}
}

func TestDrivesWithBinaryTextAreFollowedErasedAndCertified(t *testing.T) {
	hardware := testcloud.Drives()
	for bus, last := range map[string]string{"1b": "\xfe", "2b": "\xff"} {
		hardware.Drives[onBus(bus)] = nvmesim.Config{SanitizeBlock: true, Serial: strings.Repeat("\xff", 19) + last, Model: strings.Repeat("\x80", 40)}
	}
	runBay(t, hardware, func(b bay) {
		server, data := b.Boot(b.at("1b")), []byte("of the tenant")
		b.Must(b.host.Drives.Write(onBus("1b"), data, 8192))
		b.Pass(time.Minute)
		b.renumber(map[string]string{"1b": "2b", "2b": "1b"})
		b.wantStart(server, onBus("2b"))

		server.Delete()
		b.Pass(5 * time.Minute)
		b.wantFree("1b", "2b")
		if b.host.Drives.Holds(onBus("2b"), data) {
			t.Error("the drive has the tenant's data, want it erased")
		}
		wantOutput(b.Cloud, "nvme certificate --instance "+server.ID, 0, "¿ff¿fe")
	})
}
