package nvmecleanup_test

import (
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/reconcile"
)

// TestExchangedBehindVFIO: while the host was off, a free drive that vfio-pci has was exchanged for one with data. No guest gets
// that.
func TestExchangedBehindVFIO(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		w.check(w.host.Bind(w.t.Context(), slotOne, "vfio-pci"))
		pass(3 * time.Minute)
		w.want(reconcile.StateAvailable, 0)
		w.agent.end()
		w.host.Reboot()
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S2", SanitizeBlock: true}))
		w.check(w.host.Write(slotOne, []byte("of somebody else"), 8192))
		w.check(w.host.Bind(w.t.Context(), slotOne, "vfio-pci"))
		w.startAgent()
		pass(30 * time.Minute)
		w.wantNone("bind it to the nvme driver")
		if !w.host.Holds(slotOne, []byte("of somebody else")) {
			w.t.Error("its data is gone")
		}
	})
}

// TestStranger: a drive that vfio-pci has was exchanged while the host was off, and does not come up with the driver nvme. Nobody
// knows whose data it holds, so no guest gets it.
func TestStranger(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		w.agent.end()
		w.host.Reboot()
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S2", SanitizeBlock: true}))
		w.check(w.host.Bind(w.t.Context(), slotOne, "vfio-pci"))
		w.host.Stuck = true
		w.startAgent()
		pass(5 * time.Minute)
		w.wantNone("bind it to the nvme driver")
	})
}

// TestReplacedFree: a free drive is exchanged for an empty one, with the same firmware or another.
func TestReplacedFree(t *testing.T) {
	for _, fw := range []string{"1.0", "2.0"} {
		t.Run(fw, func(t *testing.T) {
			withDrive(t, nvmesim.Config{}, func(w *world) {
				w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S2", Firmware: fw, SanitizeBlock: true, Steps: 3}))
				pass(20 * time.Minute)
				w.want(reconcile.StateAvailable, 0)
			})
		})
	}
}

// TestSwappedQuickly: between two passes a drive with data is exchanged for an empty one, and that is looked at at once.
func TestSwappedQuickly(t *testing.T) {
	inWorld(t, func(w *world) {
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S1", SanitizeBlock: true}))
		w.check(w.host.Write(slotOne, []byte("old"), 8192))
		w.startConductor()
		w.startAgent()
		pass(3 * time.Minute)
		w.wantNone("holds")
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S2", SanitizeBlock: true}))
		pass(5 * time.Minute)
		w.want(reconcile.StateAvailable, 0)
	})
}

// TestDeadDrive: an operator takes a dead drive out, puts another one in, and declares the old one done with.
func TestDeadDrive(t *testing.T) {
	inWorld(t, func(w *world) {
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S1", SanitizeBlock: true, Fail: true}))
		w.startConductor()
		w.startAgent()
		pass(5 * time.Minute)
		w.want(reconcile.StateError, 1)
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S2", SanitizeBlock: true}))
		pass(2 * time.Hour)
		w.want(reconcile.StateError, 1)
		w.says("another drive is at the address: S2")
		w.check(w.store.ForceAvailable(w.t.Context(), w.device(slotOne).UUID))
		pass(10 * time.Minute)
		w.want(reconcile.StateAvailable, 0)
		if info := *w.device(slotOne).VendorBoardInfo; !strings.Contains(info, "S2") {
			w.t.Errorf("stored: %s", info)
		}
	})
}
