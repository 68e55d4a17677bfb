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

func TestRefusalOfAFlagDisablesDevicesOnlyWithoutARecord(t *testing.T) {
	t.Parallel()
	for _, flag := range []string{"--device", "--spare"} {
		t.Run(flag, func(t *testing.T) {
			runRecovery(t, func(r *recovery) {
				h := r.hosts[0]
				backups := []func(){r.Backup(), r.BackupPlacement()}
				g := r.boot(h, testcloud.GPU)
				r.undefine(g)
				r.Manage("arq", "restore", g.ID, flag, onBus("ee"))
				if count := r.enableDevices(h); count > 0 {
					r.Errorf("%d devices were disabled despite a current record, want none", count)
				}

				r.rollBack(backups...)
				r.run(1, "withhold device", "arq", "restore", g.ID, flag, onBus("ee"))
				r.wantNothingExposed()

				r.run(0, "restored", "arq", "restore", g.ID, "--device", testcloud.GPU)
				r.enableDevices(h)
				r.wantRecovered()
			})
		})
	}
}

func TestRefusalForARivalWithholdsThePossibleReplacements(t *testing.T) {
	runCards(t, cleanupKey, listGPUs("1b slot=1", "1c slot=2", "1d slot=3"), func(b bay) {
		s := b.bootStopped(b.at("1b"))
		b.completeRecords(s)
		restore := b.Backup()
		restorePlacement := b.BackupPlacement()
		b.replaceWorkingDevice(onBus("1b"), onBus("1c"))
		b.wantRestart(s, onBus("1c"))
		next := b.bootStopped(b.at("1b"))
		s.UndefineGuest()
		next.UndefineGuest()
		restore()
		restorePlacement()
		b.host.StartAgent()
		b.Pass(3 * time.Minute)

		b.wantRestoreError("has since gone to instance "+next.ID, s)
		b.wantFree()

		b.mustManage("arq", "restore", s.ID, "--device", onBus("1c"))
		b.mustManage("arq", "restore", next.ID, "--device", onBus("1b"))
		b.mustManage("device", "enable", "cn1", onBus("1c"))
		b.mustManage("device", "enable", "cn1", onBus("1d"))
		b.wantRestart(s, onBus("1c"))
		b.wantFree("1d")
	})
}

func TestCardOfAReplacementVGPUIsWithheldUntilItIsNamed(t *testing.T) {
	t.Parallel()
	for _, witness := range []string{"allocation", "definition", "rival"} {
		t.Run(witness, func(t *testing.T) {
			runBay(t, describeTwoMdevParents(), func(b bay) {
				oldCard := b.host.Provider(testcloud.MdevParent)
				newCard := b.host.Provider(secondMdevParent)
				s := b.bootStopped(oldCard)
				oldMdev := s.ARQs()[0].Handle.UUID
				b.completeRecords(s)
				restore := b.Backup()
				restorePlacement := b.BackupPlacement()
				b.replaceWorkingDevice(testcloud.MdevParent, secondMdevParent)
				b.mustManage("arq", "restore", s.ID) // a definition that predates the replacement is no objection
				b.wantRestart(s, secondMdevParent)
				mdev := s.ARQs()[0].Handle.UUID
				if witness == "rival" {
					b.bootStopped(oldCard).DefineGuestWith(b.host, oldMdev)
				}
				restore()
				if witness == "allocation" {
					s.UndefineGuest()
				} else {
					restorePlacement()
				}
				b.Pass(3 * time.Minute)

				b.wantRestoreError("with --device", s)
				if free := newCard.Units().Free(); free > 0 {
					b.Errorf("the new card has %d schedulable units, want none", free)
				}
				if oldCard.Units().Free() == 0 {
					b.Error("the old card is unschedulable")
				}

				b.mustManage("arq", "restore", s.ID, "--device", mdev)
				b.mustManage("arq", "restore", "--all")
				b.mustManage("device", "enable", "cn1", secondMdevParent)
				b.wantRestart(s, secondMdevParent)
				if units := newCard.Units(); units.Free() != units.Total-1 {
					b.Errorf("the new card has %+v, want all units but one free", units)
				}
			})
		})
	}
}

func TestNamingTheRecordedVGPUOverrulesADefinition(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		s := b.bootStopped(b.host.Provider(testcloud.MdevParent))
		b.completeRecords(s)
		other := b.Boot(b.host.Provider(secondMdevParent))
		s.DefineGuestWith(b.host, other.ARQs()[0].Handle.UUID)
		other.Delete()
		b.Pass(3 * time.Minute)

		b.wantRestoreError("its libvirt definition has", s, "--dry-run")
		b.mustManage("arq", "restore", s.ID, "--device", s.ARQs()[0].Handle.UUID)
		b.wantRestart(s, testcloud.MdevParent)
	})
}
