package nvmecleanup_test

import (
	"strings"
	"testing"
	"time"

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
		w.Must(w.Drives.Plug(slotOne, nvmesim.Config{Serial: "S1", SanitizeBlock: true}))
		w.Hardware.Config = "[agent]\nenabled_drivers = " + observedName + ", pci_driver\n[nvme]\ndevice_spec = {}\n" +
			"[pci]\ndevice_spec = {\"product_id\": \"a824\"}\n[workarounds]\nallow_unsafe_devices = true\n"
		if got := w.StartRefusingAgent(); !strings.Contains(got, "both select "+slotOne) {
			w.Errorf("the agent refuses with %q, want the overlap", got)
		}
	})
}
