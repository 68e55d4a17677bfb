package nvmecleanup_test

import (
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/reconcile"
)

func TestDriveSwappedBehindVFIOIsNotSchedulable(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		w.check(w.host.Bind(w.t.Context(), slotOne, "vfio-pci"))
		pass(3 * time.Minute)
		w.want(reconcile.StateAvailable, 0)
		w.agent.end()
		w.host.Reboot()
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S2", SanitizeBlock: true}))
		w.check(w.host.Write(slotOne, []byte("unknown data"), 8192))
		w.check(w.host.Bind(w.t.Context(), slotOne, "vfio-pci"))
		w.startAgent()
		settle(30 * time.Minute)
		w.wantNone("bind it to the nvme driver")
		if !w.host.Holds(slotOne, []byte("unknown data")) {
			w.t.Error("its data is gone")
		}
	})
}

func TestUnidentifiedReplacementDriveIsNotSchedulable(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		w.agent.end()
		w.host.Reboot()
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S2", SanitizeBlock: true}))
		w.check(w.host.Bind(w.t.Context(), slotOne, "vfio-pci"))
		w.host.Stuck = true
		w.startAgent()
		settle(5 * time.Minute)
		w.wantNone("bind it to the nvme driver")
	})
}

func TestEmptyReplacementDriveBecomesAvailable(t *testing.T) {
	for _, fw := range []string{"1.0", "2.0"} {
		t.Run(fw, func(t *testing.T) {
			withDrive(t, nvmesim.Config{}, func(w *world) {
				w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S2", Firmware: fw, SanitizeBlock: true, Steps: 3}))
				settle(20 * time.Minute)
				w.want(reconcile.StateAvailable, 0)
			})
		})
	}
}

func TestReplacementOfAWaitingDriveIsInspectedAtOnce(t *testing.T) {
	inWorld(t, func(w *world) {
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S1", SanitizeBlock: true}))
		w.check(w.host.Write(slotOne, []byte("old"), 8192))
		w.startConductor()
		w.startAgent()
		pass(3 * time.Minute)
		w.wantNone("holds")
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S2", SanitizeBlock: true}))
		settle(5 * time.Minute)
		w.want(reconcile.StateAvailable, 0)
	})
}

func TestReplacementOfAFailedDriveIsAdmittedAfterForce(t *testing.T) {
	inWorld(t, func(w *world) {
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S1", SanitizeBlock: true, Fail: true}))
		w.startConductor()
		w.startAgent()
		settle(5 * time.Minute)
		w.want(reconcile.StateError, 1)
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S2", SanitizeBlock: true}))
		settle(2 * time.Hour)
		w.want(reconcile.StateError, 1)
		w.says("another drive is at the address: S2")
		w.check(w.store.ForceAvailable(w.t.Context(), w.device(slotOne).UUID))
		settle(10 * time.Minute)
		w.want(reconcile.StateAvailable, 0)
		if info := *w.device(slotOne).VendorBoardInfo; !strings.Contains(info, "S2") {
			w.t.Errorf("stored: %s", info)
		}
	})
}
