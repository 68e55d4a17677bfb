package pool_test

import (
	"errors"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/nvme/pool"
)

// An adoption marker can be left over, for example if an operator adopts a failed drive and then forces it to be
// available.
func TestUnusedAdoptionDoesNotCoverLaterData(t *testing.T) {
	withRig(t, nvmesim.Config{}, func(r *rig) {
		r.restart()
		must(r, os.WriteFile(pool.AdoptionMarker(r.cfg.Dir, slot1, "S1"), nil, 0o600))
		advance(3 * time.Minute)
		r.host.Pull(slot1)
		advance(3 * time.Minute)
		must(r, r.host.Plug(slot1, nvmesim.Config{Serial: "S1", SanitizeBlock: true}))
		r.writeSecret()
		advance(3 * time.Minute)
		r.wantSecret(true)
		r.adoptAndWantClean()
	})
}

// silentMachine has controllers that cannot be identified while isSilent is set.
type silentMachine struct {
	pool.Machine
	isSilent atomic.Bool
}

func (m *silentMachine) Find(address string) (pool.Drive, error) {
	if m.isSilent.Load() {
		return pool.Drive{}, errors.New("the controller is resetting")
	}
	return m.Machine.Find(address)
}

func TestAssignRefusesADriveThatItCouldNotCheck(t *testing.T) {
	withRig(t, nvmesim.Config{}, func(r *rig) {
		machine := &silentMachine{Machine: r.host}
		r.cfg.Machine = machine
		r.restart()
		machine.isSilent.Store(true)
		wantRefused(r, r.Assign(r.Context(), slot1, owner(1)))
		machine.isSilent.Store(false)
		must(r, r.Assign(r.Context(), slot1, owner(1)))
	})
}

func TestRecordOfAWithdrawnDriveIsMarkedAsRepeat(t *testing.T) {
	withRig(t, nvmesim.Config{}, func(r *rig) {
		r.restart()
		useAndRelease := func(n int) {
			must(r, r.Assign(r.Context(), slot1, owner(n)))
			must(r, r.Release(r.Context(), slot1, owner(n)))
			advance(3 * time.Minute)
		}
		useAndRelease(1)
		r.writeSecret()
		advance(3 * time.Minute)
		r.want(nvme.PendingCleaning, "withdrawn:")
		r.adoptAndWantClean()
		useAndRelease(2)
		for i, record := range r.wantErases(4) {
			if record.IsRepeat != (i == 2) {
				r.Errorf("record %d: %+v", i, record)
			}
		}
	})
}
