package pool_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/agent/nvmedriver/simhost"
	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/nvme/pool"
	"github.com/go-cyborg/cyborg/pci"
)

// overtakenScanner can start a guest on drive S1 just after a scan has read the drive's driver.
type overtakenScanner struct {
	host        *simhost.Host
	startsGuest atomic.Bool // applies to the next scan
}

func (s *overtakenScanner) Scan() ([]pci.Device, []pci.Warning, error) {
	devices, warnings, err := s.host.Scan()
	if s.startsGuest.Swap(false) {
		err = errors.Join(err, s.host.Assign(slot1, "instance-1"))
	}
	return devices, warnings, err
}

// describeHeldDrive returns a snapshot in which an instance holds drive S1.
func describeHeldDrive(state nvme.State) pool.Snapshot {
	entry := pool.Entry{Device: "device", State: state, Held: true, Drive: pool.Drive{Serial: "S1"}}
	if state == nvme.Allocated {
		entry.HasOwner = true
		entry.Owner = pool.Owner{Instance: "instance-1"}
	}
	return pool.Snapshot{Entries: map[pci.Address]pool.Entry{{Bus: 1}: entry}}
}

func TestGuestThatStartsDuringAScanIsNotTakenForTheHost(t *testing.T) {
	for name, scan := range map[string]func(*rig, *pool.Manager){
		"between passes": func(*rig, *pool.Manager) { advance(3 * time.Minute) },
		"the snapshot shows only part of the bind": func(r *rig, m *pool.Manager) {
			must(r, m.Reconcile(r.Context(), describeHeldDrive(nvme.Available)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, nvmesim.Config{}, func(r *rig) {
				scanner := &overtakenScanner{host: r.host}
				r.cfg.Scanner = scanner
				ledger := &gatedLedger{state: nvme.PendingCleaning}
				m, err := pool.NewManager(r.cfg, ledger)
				must(r, err)
				ctx, stop := r.startManager(m)
				defer stop()
				for range 2 { // the first pass erases the drive
					must(r, m.Reconcile(ctx, ledger.snapshot()))
					advance(3 * time.Minute)
				}
				r.wantErases(1)

				scanner.startsGuest.Store(true)
				scan(r, m)
				must(r, m.Reconcile(ctx, describeHeldDrive(nvme.Allocated)))
				must(r, m.Reconcile(ctx, pool.Snapshot{}))
				candidates, err := m.Discover(ctx)
				must(r, err)
				if len(candidates) != 1 {
					r.Errorf("the drive does not return to a ledger that has lost it: %+v", m.List())
				}
			})
		})
	}
}
