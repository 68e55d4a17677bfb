package instances_test

import (
	"strings"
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

// wantDisabled checks whether the device at an address is disabled.
func (b bay) wantDisabled(address string, want bool) {
	b.Helper()
	if got := b.host.Provider(address).Device().Status == reconcile.StatusMaintaining; got != want {
		b.Errorf("device %s is disabled: %t, want %t", address, got, want)
	}
}

// loseVGPUReplacement moves a server's vGPU to the second card, restores the database and Placement, and returns the new mdev.
func (b bay) loseVGPUReplacement(s *testcloud.Server) (mdev string) {
	b.completeRecords(s)
	restore := b.backUpWithPlacement()
	b.replaceWorkingDevice(testcloud.MdevParent, secondMdevParent)
	s.DefineGuest(b.host)
	for _, q := range s.ARQs() {
		if q.DeviceRPUUID == b.host.Provider(secondMdevParent).UUID {
			mdev = q.Handle.UUID
		}
	}
	restore()
	return mdev
}

func TestReplacementVGPUIsNoticedWithoutABoundARQ(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		s := b.bootStopped(b.host.Provider(testcloud.MdevParent))
		mdev := b.loseVGPUReplacement(s)
		b.Must(s.DeleteARQs())

		b.wantRestoreError("its libvirt definition has", s)
		b.wantDisabled(secondMdevParent, true)
		b.mustManage("arq", "restore", s.ID, "--device", mdev)
		b.wantRestart(s, secondMdevParent)
	})
}

func TestRefusalOfANamedVGPUMentionsTheHardwareMismatch(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		const card, otherModel = testcloud.GPU + "  1002  740f", testcloud.GPU + "  1002  7408"
		b.bootStopped(b.host.Provider(testcloud.GPU))
		s := b.bootStopped(b.host.Provider(testcloud.MdevParent))
		mdev := b.loseVGPUReplacement(s)
		b.swapHardware(card, otherModel)
		b.wantProblem("address_changed")

		b.wantRestoreError("end any problem address_changed", s, "--device", mdev)
		b.swapHardware(otherModel, card)
		b.mustManage("arq", "restore", s.ID, "--device", mdev)
		b.wantRestart(s, secondMdevParent)
	})
}

func TestRefusalAfterAReplacementLeavesTheKeptDeviceEnabled(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		kept                          string
		flags                         []string
		lacksAllocation, wantDisabled bool
	}{
		"card":                  {kept: testcloud.GPU},
		"card and a wrong name": {kept: testcloud.GPU, flags: []string{"--device", onBus("ee")}},
		"card with two handles": {kept: testcloud.TwoHandleCard},
		"virtual function":      {kept: testcloud.VirtualFunction1},
		"no allocation":         {kept: testcloud.GPU, lacksAllocation: true, wantDisabled: true},
	} {
		t.Run(name, func(t *testing.T) {
			runBay(t, describeTwoMdevParents(), func(b bay) {
				oldCard := b.host.Provider(testcloud.MdevParent)
				s := b.bootStopped(b.host.Provider(test.kept), oldCard)
				mdev := b.loseVGPUReplacement(s)
				if test.lacksAllocation {
					b.Must(s.Allocate(oldCard))
				}

				b.wantRestoreError("its libvirt definition has", s, test.flags...)
				b.wantDisabled(secondMdevParent, true)
				b.wantDisabled(test.kept, test.wantDisabled)
				b.mustManage("arq", "restore", s.ID, "--device", test.kept+","+mdev)
			})
		})
	}
}

func TestAllocationThatTheHostRefutesDisablesNothing(t *testing.T) {
	runCards(t, "", listGPUs("1b slot=1", "1c slot=2"), func(b bay) {
		s := b.bootStopped(b.at("1b"))
		b.completeRecords(s)
		b.Must(s.Allocate(b.at("1c")))
		b.setStatus(s, "SHUTOFF", "image_uploading")

		b.wantRestoreError("may still be in an operation", s)
		b.wantDisabled(onBus("1b"), false)
		b.setStatus(s, "SHUTOFF", "")
		b.mustManage("arq", "restore", s.ID)
		b.wantFree("1c")
	})
}

func TestRefusalForARivalWithholdsAPortDespiteAPCIAlias(t *testing.T) {
	machine := testcloud.StandardHardware()
	machine.Config = strings.Replace(machine.Config, `"1002"`, `"1002", "physical_network": "net1"`, 1)
	runBay(t, machine, func(b bay) {
		s := b.bootStopped(b.host.Provider(testcloud.GPU))
		b.completeRecords(s)
		setExtraSpecs(b.Cloud, s, map[string]string{"pci_passthrough:alias": "fpga:1"})
		s.DefineGuestWith(b.host, testcloud.VirtualFunction1, testcloud.TwoHandleCard)
		rival := b.NewServer()
		rival.DefineGuestWith(b.host, testcloud.GPU)
		b.Pass(3 * time.Minute)

		b.wantRestoreError("has since gone to instance "+rival.ID, s)
		b.wantDisabled(testcloud.VirtualFunction1, true)
		b.wantDisabled(testcloud.TwoHandleCard, false)
	})
}

func TestRefusalDisablesACardThatHasNoUnitsForNow(t *testing.T) {
	runRecovery(t, func(r *recovery) {
		h := r.hosts[0]
		backups := []func(){r.Backup(), r.BackupPlacement()}
		g := r.boot(h, testcloud.GPU)
		r.undefine(g)
		r.rollBack(backups...)
		h.StopAgent()
		r.Exec("UPDATE deployables SET num_accelerators = 0 WHERE rp_uuid = ?", h.Provider(testcloud.GPU).UUID)
		r.run(1, "with --device", "arq", "restore", g.ID)
		h.StartAgent()
		r.Pass(3 * time.Minute)
		r.wantNothingExposed()

		r.run(0, "restored", "arq", "restore", g.ID, "--device", testcloud.GPU)
		r.enableDevices(h)
		r.wantRecovered()
	})
}

func TestRefusalDisablesAnAllocatedSharedCardThatHasNoUnitsForNow(t *testing.T) {
	runRecovery(t, func(r *recovery) {
		h := r.hosts[0]
		backup := r.Backup()
		g := r.boot(h, testcloud.MdevParent)
		r.rollBack(backup)
		h.StopAgent()
		r.Exec("UPDATE deployables SET num_accelerators = 0 WHERE rp_uuid = ?", h.Provider(testcloud.MdevParent).UUID)
		r.Nova.Update(g.ID, func(n *testcloud.NovaServer) { n.Task = "image_uploading" })
		card := h.Provider(testcloud.MdevParent)
		r.run(1, "withhold device "+card.Device().UUID, "arq", "restore", g.ID, "--device", onBus("ee"))
		if status := card.Device().Status; status != reconcile.StatusMaintaining {
			r.Errorf("the card is %s, want it disabled", status)
		}
		r.Nova.Update(g.ID, func(n *testcloud.NovaServer) { n.Task = "" })
		r.run(1, "its host does not show which", "arq", "restore", g.ID)

		h.StartAgent()
		r.Pass(3 * time.Minute)
		r.run(0, "restored", "arq", "restore", g.ID)
		r.enableDevices(h)
		r.wantRecovered()
	})
}
