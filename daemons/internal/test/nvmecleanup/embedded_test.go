package nvmecleanup_test

import (
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
)

func TestDriverThatEmbedsTheNVMeDriverKeepsTheUdevWarning(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		pass(2 * time.Minute)
		if log := w.Cloud.Log.String(); !strings.Contains(log, "udev rules are missing") {
			w.Errorf("log = %s, want the warning about udev rules", log)
		}
	})
}

func TestDriverThatEmbedsTheNVMeDriverCannotShareANewDriveWithAnotherDriver(t *testing.T) {
	inWorld(t, func(w *world) {
		h := w.NewHost("compute-2", testcloud.Hardware{
			Devices: slotOne + "  144d  a824  010802  nvme  0\n", // check-config reads only sysfs
			Drives:  map[string]nvmesim.Config{slotOne: {Serial: "S1", SanitizeBlock: true}},
			Drivers: w.Hardware.Drivers,
			Config: "[agent]\nenabled_drivers = " + observedName + ", pci_driver\n[nvme]\ndevice_spec = {}\n" +
				"[pci]\ndevice_spec = {\"product_id\": \"a824\"}\n[workarounds]\nallow_unsafe_devices = true\n",
		})
		if got := h.RunRefusingDaemon("check-config"); !strings.Contains(got, "both select "+slotOne) {
			w.Errorf("check-config says %q, want the overlap", got)
		}
	})
}
