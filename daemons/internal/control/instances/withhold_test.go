package instances_test

import (
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
	"github.com/go-cyborg/cyborg/reconcile"
)

// enableDevices enables the disabled devices of a host and returns their number.
func (r *recovery) enableDevices(h *testcloud.Host) (count int) {
	for _, d := range h.Inventory().Devices {
		if d.Status == reconcile.StatusMaintaining {
			r.run(0, "", "device", "enable", d.UUID)
			count++
		}
	}
	return count
}

func (r *recovery) wantNothingExposed() {
	r.Helper()
	if exposed := r.listExposed(); len(exposed) > 0 {
		r.Errorf("used units of %v are schedulable", exposed)
	}
}

func TestRefusalOfBusyServerDisablesOnlyUnprotectedDevices(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ hasRecord, hasAllocation, hasDefinition, wantDisabled bool }{
		"no evidence": {wantDisabled: true},
		"allocation":  {hasAllocation: true},
		"definition":  {hasDefinition: true},
		"record":      {hasRecord: true, hasAllocation: true},
	} {
		t.Run(name, func(t *testing.T) {
			runRecovery(t, func(r *recovery) {
				h := r.hosts[0]
				var backups []func()
				if !test.hasRecord {
					backups = append(backups, r.Backup())
				}
				if !test.hasAllocation {
					backups = append(backups, r.BackupPlacement())
				}
				g := r.boot(h, testcloud.GPU)
				if !test.hasDefinition {
					r.undefine(g)
				}
				r.Nova.Update(g.ID, func(n *testcloud.NovaServer) { n.Task = "image_uploading" })
				r.rollBack(backups...)
				r.Manage("arq", "restore", "--all")
				r.wantNothingExposed()
				r.run(1, "may still be in an operation", "arq", "restore", g.ID)

				r.Nova.Update(g.ID, func(n *testcloud.NovaServer) { n.Task = "" })
				r.run(0, "restored", "arq", "restore", g.ID, "--device", testcloud.GPU)
				if count := r.enableDevices(h); (count > 0) != test.wantDisabled {
					r.Errorf("%d devices were disabled, want any: %t", count, test.wantDisabled)
				}
				r.wantRecovered()
			})
		})
	}
}

func TestRefusalOfServerThatAwaitsItsBindDisablesNothing(t *testing.T) {
	runRecovery(t, func(r *recovery) {
		h := r.hosts[0]
		parent := h.Provider(testcloud.MdevParent)
		profile := r.createProfile([]testcloud.Provider{parent})
		s := r.NewServer()
		r.Must(s.Allocate(parent))
		s.RunOn(h)
		r.Nova.Update(s.ID, func(n *testcloud.NovaServer) {
			n.Status = "BUILD"
			n.Flavor.ExtraSpecs["accel:device_profile"] = profile
		})
		r.run(1, "may still be in an operation", "arq", "restore", s.ID)
		if count := r.enableDevices(h); count > 0 {
			r.Errorf("%d devices were disabled, want none", count)
		}
		s.Delete()
	})
}

func TestRefusalForAnUnstoredDriveWithholdsTheServersCard(t *testing.T) {
	runRecovery(t, func(r *recovery) {
		h := r.hosts[0]
		r.Pass(2 * time.Minute)
		backups := []func(){r.Backup(), r.BackupPlacement()}
		bay{r.Cloud, h}.plugBlankDrive(testcloud.Drive)
		g := r.boot(h, testcloud.Drive, testcloud.GPU)
		r.undefine(g)
		r.rollBack(backups...)
		r.run(1, "the database lists another drive", "arq", "restore", "--all")
		r.wantNothingExposed()

		r.Pass(2 * time.Minute)
		r.run(0, "restored", "arq", "restore", g.ID, "--device", testcloud.Drive+","+testcloud.GPU)
		r.enableDevices(h)
		r.wantRecovered()
	})
}
