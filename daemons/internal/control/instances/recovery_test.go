package instances_test

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/fleet/audit"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
	"github.com/go-cyborg/cyborg/reconcile"
)

var recoverySeeds = flag.Int("recovery-seeds", 6, "number of random histories that are rolled back and recovered")

// guest is a server with what it really has.
type guest struct {
	*testcloud.Server
	providers []testcloud.Provider
	handles   []string
}

// recovery is a cloud whose conductor is configured as the page "Back up and restore" says.
type recovery struct {
	*testcloud.Cloud
	hosts  []*testcloud.Host
	guests []*guest
	// empty brings back a database without devices.
	empty func()
}

func runRecovery(t *testing.T, test func(*recovery)) {
	testcloud.Run(t, testcloud.Options{Config: "[conductor]\nrelease_orphaned_arqs = false\n"}, func(c *testcloud.Cloud) {
		r := &recovery{Cloud: c, empty: c.Backup()}
		r.hosts = []*testcloud.Host{c.AddHost("cn1", testcloud.StandardHardware()), c.AddHost("cn2", testcloud.StandardHardware())}
		test(r)
	})
}

// createProfile stores the profile of a flavor with the given providers, unless it exists.
func (r *recovery) createProfile(providers []testcloud.Provider) string {
	profile := store.Profile{Name: "flavor"}
	for _, p := range providers {
		profile.Name += "-" + p.Units().Class
		profile.Groups = append(profile.Groups, arq.Group{{Key: "resources:" + p.Units().Class, Value: "1"}})
	}
	if _, err := r.Store.ProfileByName(r.Context(), profile.Name); err != nil {
		_, err = r.Store.CreateProfile(r.Context(), profile)
		r.Must(err)
	}
	return profile.Name
}

func (r *recovery) boot(h *testcloud.Host, addresses ...string) *guest {
	g := &guest{Server: r.NewServer()}
	r.guests = append(r.guests, g)
	r.place(g, h, addresses...)
	return g
}

func (r *recovery) place(g *guest, h *testcloud.Host, addresses ...string) {
	r.Helper()
	g.providers = nil
	for _, address := range addresses {
		g.providers = append(g.providers, h.Provider(address))
	}
	r.Must(g.Allocate(g.providers...))
	g.RunOn(h)
	r.Must(g.Bind(g.providers...))
	profile := r.createProfile(g.providers)
	r.Nova.Update(g.ID, func(n *testcloud.NovaServer) {
		n.Flavor.ExtraSpecs["accel:device_profile"], n.LaunchedAt = profile, time.Now()
	})
	g.DefineGuest(h)
	g.handles = listHandles(g.Server)
	if slices.Contains(addresses, testcloud.Drive) {
		r.Must(h.Drives.Write(testcloud.Drive, []byte(g.ID), 8192))
	}
	r.Pass(2 * time.Minute)
}

// listHandles identifies each device of a server in a way that survives the loss of the database, if there is one.
func listHandles(s *testcloud.Server) (handles []string) {
	for _, q := range s.ARQs() {
		if use, _ := arq.UseOf(q.Handle.Type, q.Handle.Info.String(), ""); use.Mediated {
			handles = append(handles, q.Handle.UUID)
		} else {
			handles = append(handles, q.Hostname+"_"+use.Address.String())
		}
	}
	slices.Sort(handles)
	return handles
}

func (r *recovery) undefine(g *guest) {
	r.Must(os.RemoveAll(filepath.Join(g.providers[0].Host.Dir, "libvirt", g.ID+".xml")))
}

func (r *recovery) remove(g *guest) {
	r.undefine(g)
	g.Delete()
	r.guests = slices.DeleteFunc(r.guests, func(other *guest) bool { return other == g })
	r.Pass(3 * time.Minute)
}

// move shelves and unshelves a server.
func (r *recovery) move(g *guest, h *testcloud.Host, addresses ...string) {
	r.undefine(g)
	r.Must(g.DeleteARQs())
	r.Must(g.Allocate())
	setState(r.Cloud, g.Server, "SHELVED_OFFLOADED", "")
	r.Pass(3 * time.Minute)
	r.Nova.Update(g.ID, func(n *testcloud.NovaServer) { n.Unshelves = append(n.Unshelves, time.Now()) })
	r.place(g, h, addresses...)
}

// rollBack loads backups, creates missing profiles again and waits for the agents.
func (r *recovery) rollBack(backups ...func()) {
	for _, h := range r.hosts {
		h.StopAgent()
	}
	for _, restore := range backups {
		restore()
	}
	for _, h := range r.hosts {
		h.StartAgent()
	}
	r.Pass(3 * time.Minute)
	for _, g := range r.guests {
		r.createProfile(g.providers)
	}
}

func (r *recovery) run(wantCode int, wantText string, args ...string) {
	r.Helper()
	if out := r.Manage(args...); out.Code != wantCode || !strings.Contains(out.Stdout+out.Stderr, wantText) {
		r.Fatalf("%v: %+v, want exit code %d and %q", args, out, wantCode, wantText)
	}
}

func (r *recovery) audit() (report audit.Report) {
	r.ManageJSON(&report, "audit", "--settle", "0", "--ask-hosts")
	return report
}

func (g *guest) isRestored() bool { return slices.Equal(listHandles(g.Server), g.handles) }

// runRemedies runs the commands of the audit other than "arq restore".
func (r *recovery) runRemedies() {
	report := r.audit()
	for _, f := range slices.Concat(report.Findings, report.Notes) {
		for _, command := range f.Commands {
			if consumer, ok := strings.CutPrefix(command, "openstack resource provider allocation delete "); ok {
				_ = r.Placement.DeleteAllocations(consumer) // each provider has a finding of its own
			} else if !strings.Contains(command, "arq restore") {
				r.Manage(strings.Fields(command)[1:]...)
			}
		}
	}
}

// listExposed returns the providers that offer a unit of a guest, and checks that no guest has lost data.
func (r *recovery) listExposed() (exposed []string) {
	r.Helper()
	used := map[testcloud.Provider]int{}
	for _, g := range r.guests {
		for _, p := range g.providers {
			used[p]++
			if p.Address == testcloud.Drive && !p.Host.Drives.Holds(p.Address, []byte(g.ID)) {
				r.Fatalf("server %s has lost its data", g.ID)
			}
		}
	}
	for p, n := range used {
		if units := p.Units(); units.Free() > units.Total-n {
			exposed = append(exposed, p.Name)
		}
	}
	return exposed
}

func (r *recovery) wantSafeRemedies() {
	r.Helper()
	before := r.listExposed()
	for range 2 {
		r.runRemedies()
		r.Pass(time.Minute)
	}
	if after := r.listExposed(); slices.ContainsFunc(after, func(name string) bool { return !slices.Contains(before, name) }) {
		r.Errorf("the audit's remedies have exposed used units: %v before, %v after", before, after)
	}
}

// wantRecovered also removes what deleted servers have left behind.
func (r *recovery) wantRecovered() {
	r.Helper()
	for range 2 {
		r.runRemedies()
		r.Pass(2 * time.Minute)
	}
	for _, g := range r.guests {
		if !g.isRestored() {
			r.Errorf("server %s has ARQs for %v, want %v", g.ID, listHandles(g.Server), g.handles)
		}
	}
	r.wantNothingExposed()
}

func TestRandomHistoriesAreRecoveredExactly(t *testing.T) {
	t.Parallel()
	flavors := [][]string{
		{testcloud.Drive},
		{testcloud.GPU},
		{testcloud.MdevParent},
		{testcloud.MdevParent},
		{testcloud.VirtualFunction1, testcloud.VirtualFunction2},
		{testcloud.PhysicalFunction},
		{testcloud.Drive, testcloud.MdevParent, testcloud.GPU},
	}
	for seed := range *recoverySeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			runRecovery(t, func(r *recovery) {
				random := rand.New(rand.NewPCG(uint64(seed), 1))
				live := func() {
					for range 7 {
						h, flavor, slot := r.hosts[random.IntN(2)], flavors[random.IntN(len(flavors))], random.IntN(5)
						if slot < len(r.guests) {
							flavor = nil
							for _, p := range r.guests[slot].providers {
								flavor = append(flavor, p.Address)
							}
						}
						fits := !slices.ContainsFunc(flavor, func(address string) bool { return h.Provider(address).Units().Free() == 0 })
						switch {
						case slot >= len(r.guests) && fits:
							r.boot(h, flavor...)
						case slot >= len(r.guests):
						case random.IntN(3) > 0 && (fits || h == r.guests[slot].providers[0].Host):
							r.move(r.guests[slot], h, flavor...)
						default:
							r.remove(r.guests[slot])
						}
					}
				}
				live()
				if seed%3 == 2 { // as if an older conductor had bound the ARQs
					r.Exec("DELETE FROM go_cyborg_assignments")
				}
				backups := []func(){r.Backup(), r.BackupPlacement()}[:1+seed%2]
				live()
				r.rollBack(backups...)
				named := r.audit().ListUnrestored()
				for _, g := range r.guests {
					if !g.isRestored() && !slices.Contains(named, g.ID) {
						r.Errorf("the audit does not name server %s", g.ID)
					}
				}
				r.wantSafeRemedies()
				r.run(0, "nothing was changed", "arq", "restore", "--all", "--dry-run")
				if again := r.audit().ListUnrestored(); !slices.Equal(again, named) {
					r.Errorf("servers to restore: %v before the dry run, %v after it", named, again)
				}
				r.run(0, "restored", "arq", "restore", "--all")
				r.run(0, "restored: 0 of 0", "arq", "restore", "--all")
				r.wantRecovered()
			})
		})
	}
}

func TestLostDatabaseIsRebuiltFromAllocations(t *testing.T) {
	runRecovery(t, func(r *recovery) {
		g := r.boot(r.hosts[0], testcloud.Drive, testcloud.GPU, testcloud.VirtualFunction2)
		r.undefine(g)
		r.empty()
		r.hosts[0].StopAgent()
		r.Pass(3 * time.Minute)
		r.run(1, "has not reported", "arq", "restore", "--all")
		r.hosts[0].StartAgent()
		r.Pass(3 * time.Minute)
		r.run(1, "create it again", "arq", "restore", g.ID)
		r.createProfile(g.providers)
		r.run(0, "restored: 1 of 1", "arq", "restore", "--all")
		r.wantRecovered()
		r.remove(g)
		if drive := r.hosts[0].Provider(testcloud.Drive); drive.Units().Free() != 1 || r.hosts[0].Drives.Holds(drive.Address, []byte(g.ID)) {
			r.Errorf("after the delete the drive is %s with %+v, want it erased and free", drive.Device().State, drive.Units())
		}
	})
}

func TestDriveIsRestoredToOwnerThatTheAgentNeverSaw(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"lost/running", "lost/stopped", "restored/running", "restored/stopped"} {
		t.Run(name, func(t *testing.T) {
			runRecovery(t, func(r *recovery) {
				h, backup := r.hosts[0], r.empty
				if strings.HasPrefix(name, "restored") {
					backup = r.Backup()
				}
				h.StopAgent()
				g := r.boot(h, testcloud.Drive)
				if strings.HasSuffix(name, "running") {
					r.Must(h.Drives.Assign(testcloud.Drive, g.ID))
				}
				r.rollBack(backup)
				if exposed := r.listExposed(); len(exposed) > 0 {
					r.Errorf("%v is schedulable before the restoration", exposed)
				}
				r.run(0, "restored: 1 of 1", "arq", "restore", "--all")
				r.wantRecovered()
				h.Drives.Leave(testcloud.Drive)
				r.Pass(3 * time.Minute)
				r.wantRecovered()
				r.remove(g)
				if drive := h.Provider(testcloud.Drive); drive.Units().Free() != 1 || h.Drives.Holds(drive.Address, []byte(g.ID)) {
					r.Errorf("after the delete the drive is %s with %+v, want it erased and free", drive.Device().State, drive.Units())
				}
			})
		})
	}
}

// The definition of a former server stays while nova-compute is down. Meanwhile the drive is out of device_spec for a time.
func TestLeftoverDefinitionNeitherErasesNorWithholdsADrive(t *testing.T) {
	t.Parallel()
	for name, isWritten := range map[string]bool{"written meanwhile": true, "untouched": false} {
		t.Run(name, func(t *testing.T) {
			runRecovery(t, func(r *recovery) {
				h, data := r.hosts[0], []byte("the operator's data")
				former, rules := r.boot(h, testcloud.Drive), h.Hardware.Config
				r.Must(os.Chtimes(filepath.Join(h.Dir, "libvirt", former.ID+".xml"), time.Time{}, time.Now()))
				former.Delete()
				r.Pass(3 * time.Minute)
				h.Hardware.Config = strings.Replace(rules, "144d", "144e", 1)
				h.StartAgent()
				r.Pass(2 * time.Minute)
				if isWritten {
					r.Must(h.Drives.Write(testcloud.Drive, data, 8192))
				} else {
					r.Nova.Forget(former.ID)
				}
				h.Hardware.Config = rules
				h.StartAgent()
				r.Pass(3 * time.Minute)
				isFree, hasData := h.Provider(testcloud.Drive).Units().Free() == 1, h.Drives.Holds(testcloud.Drive, data)
				if isFree == isWritten || hasData != isWritten {
					r.Errorf("the drive is schedulable: %t; it holds the data: %t", isFree, hasData)
				}
			})
		})
	}
}

func TestUnidentifiedDevicesAreWithheldUntilOperatorNamesThem(t *testing.T) {
	for name, test := range map[string]struct {
		address       string
		withPlacement bool
		withheld      []string
	}{
		"vGPU":                       {testcloud.MdevParent, false, []string{testcloud.MdevParent}},
		"card without an allocation": {testcloud.VirtualFunction1, true, []string{testcloud.GPU, testcloud.VirtualFunction1, testcloud.VirtualFunction2}},
	} {
		t.Run(name, func(t *testing.T) {
			runRecovery(t, func(r *recovery) {
				h, backups := r.hosts[0], []func(){r.Backup()}
				if test.withPlacement {
					backups = append(backups, r.BackupPlacement())
				}
				g := r.boot(h, test.address)
				r.undefine(g)
				r.rollBack(backups...)
				r.run(1, "withhold device", "arq", "restore", g.ID, "--dry-run")
				if h.Provider(test.address).Device().Status != reconcile.StatusEnabled {
					r.Fatal("the dry run has disabled the device")
				}
				r.run(1, "--device", "arq", "restore", "--all")
				r.runRemedies()
				r.Pass(3 * time.Minute)
				for _, address := range test.withheld {
					if units := h.Provider(address).Units(); units.Free() > 0 || len(g.ARQs()) > 0 {
						r.Errorf("%s has %+v and the server %d ARQs, want nothing free or guessed", address, units, len(g.ARQs()))
					}
				}
				if h.Provider(testcloud.Drive).Units().Free() != 1 || r.hosts[1].Provider(test.address).Units().Free() == 0 {
					r.Error("devices that the server cannot have are withheld")
				}
				r.run(1, "no attach handle", "arq", "restore", g.ID, "--device", "0000:ff:00.0")
				r.run(0, "is still disabled", "arq", "restore", g.ID, "--device", strings.TrimPrefix(g.handles[0], "cn1_"))
				r.run(0, "the operator named", "audit-log")
				for _, d := range h.Inventory().Devices {
					r.Must(r.Client.EnableDevice(r.Context(), d.UUID))
				}
				r.wantRecovered()
			})
		})
	}
}

func TestRestoreNeverTakesDeviceOfAnotherServer(t *testing.T) {
	runRecovery(t, func(r *recovery) {
		h := r.hosts[0]
		r.boot(h, testcloud.GPU)
		backups := []func(){r.Backup(), r.BackupPlacement()}
		g := r.boot(h, testcloud.VirtualFunction1)
		r.undefine(g)
		r.rollBack(backups...)
		r.run(1, "on the same host has one of its devices", "arq", "restore", g.ID, "--device", testcloud.GPU)
		r.run(1, "more devices than its flavor", "arq", "restore", g.ID, "--device", testcloud.VirtualFunction1+","+testcloud.VirtualFunction2)
		g.DefineGuest(h)
		r.run(0, "restored", "arq", "restore", g.ID, "--device", testcloud.VirtualFunction1)
		r.wantRecovered()
	})
}

// With both databases restored, only the agent's record shows which server has a drive.
func TestDriveGoesToTheOwnerThatItsAgentNames(t *testing.T) {
	runRecovery(t, func(r *recovery) {
		first := r.boot(r.hosts[0], testcloud.Drive)
		backups := []func(){r.Backup(), r.BackupPlacement()}
		r.remove(first)
		second := r.boot(r.hosts[0], testcloud.Drive)
		r.undefine(second)
		r.rollBack(backups...)
		intruder := r.NewServer()
		intruder.RunOn(r.hosts[0])
		r.Nova.Update(intruder.ID, func(n *testcloud.NovaServer) {
			n.Flavor.ExtraSpecs["accel:device_profile"] = r.createProfile(second.providers)
		})
		r.run(1, "holds the data of instance "+second.ID, "arq", "restore", intruder.ID, "--device", testcloud.Drive)
		r.hosts[0].StopAgent()
		r.run(1, "does not say whose data", "arq", "restore", intruder.ID, "--device", testcloud.Drive, "--dry-run")
		r.hosts[0].StartAgent()
		intruder.Delete()
		r.run(0, "restored: 1 of 1", "arq", "restore", "--all")
		r.wantRecovered()
	})
}

// A Placement backup that is older than the database must not replace correct ARQs.
func TestOutdatedAllocationIsRepairedFromARQs(t *testing.T) {
	runRecovery(t, func(r *recovery) {
		g := r.boot(r.hosts[0], testcloud.GPU)
		backup := r.BackupPlacement()
		r.move(g, r.hosts[0], testcloud.VirtualFunction1)
		r.rollBack(backup)
		r.run(0, "repair the allocation", "arq", "restore", "--all")
		r.wantRecovered()

		// Without a definition, a database from before a replacement looks the same.
		r.undefine(g)
		r.rollBack(backup)
		r.run(1, "name all its devices with --device", "arq", "restore", "--all")
		r.run(0, "repair the allocation", "arq", "restore", g.ID, "--device", testcloud.VirtualFunction1)
		r.wantRecovered()
	})
}

// In each case a newer server has the GPU of a deleted one, whose ARQ and allocation are restored.
func TestAuditHoldsBackReleaseOfDeviceThatNewerServerUses(t *testing.T) {
	for name, arrive := range map[string]func(r *recovery, elsewhere *guest){
		"moved from another host": func(r *recovery, g *guest) {
			r.move(g, r.hosts[0], testcloud.GPU)
			r.undefine(g)
		},
		"with a task": func(r *recovery, _ *guest) {
			r.Nova.Update(r.boot(r.hosts[0], testcloud.GPU).ID, func(n *testcloud.NovaServer) { n.Task = "image_uploading" })
		},
		"without a profile, as with ports": func(r *recovery, _ *guest) {
			r.Nova.Update(r.boot(r.hosts[0], testcloud.GPU).ID, func(n *testcloud.NovaServer) { n.Flavor.ExtraSpecs = map[string]string{} })
		},
	} {
		t.Run(name, func(t *testing.T) {
			runRecovery(t, func(r *recovery) {
				elsewhere, gone := r.boot(r.hosts[1], testcloud.GPU), r.boot(r.hosts[0], testcloud.GPU)
				backups := []func(){r.Backup(), r.BackupPlacement()}
				r.remove(gone)
				arrive(r, elsewhere)
				r.rollBack(backups...)
				r.wantSafeRemedies()
				g := r.guests[len(r.guests)-1]
				r.run(3, "arq restore "+g.ID, "audit", "--settle", "0", "--ask-hosts")
				r.Nova.Update(g.ID, func(n *testcloud.NovaServer) {
					n.Task, n.Flavor.ExtraSpecs["accel:device_profile"] = "", r.createProfile(g.providers)
				})
				r.run(0, "restored", "arq", "restore", g.ID, "--device", testcloud.GPU)
				r.wantRecovered()
			})
		})
	}
}

func TestAuditHoldsBackReleaseWhileAnAskedAgentIsSilent(t *testing.T) {
	runRecovery(t, func(r *recovery) {
		h := r.hosts[0]
		gone := r.boot(h, testcloud.GPU)
		backups := []func(){r.Backup(), r.BackupPlacement()}
		r.remove(gone)
		r.rollBack(backups...)
		h.StopAgent()
		r.run(3, "Audit again when the host's agent lists its guests", "audit", "--settle", "0", "--ask-hosts")
		h.StartAgent()
		r.run(3, gone.ID, "audit", "--settle", "0", "--ask-hosts")
		r.wantSafeRemedies()
		r.wantRecovered()
	})
}

// An older conductor has bound the first server, so its bind is recorded only after the restore.
func TestLateRecordOfEvictedARQIsStillOutdated(t *testing.T) {
	runRecovery(t, func(r *recovery) {
		h := r.hosts[0]
		first := r.boot(h, testcloud.MdevParent)
		r.Exec("DELETE FROM go_cyborg_assignments")
		backup, former := r.Backup(), first.handles
		r.Must(errors.Join(first.DeleteARQs(), first.Allocate()))
		setState(r.Cloud, first.Server, "SHELVED_OFFLOADED", "")
		r.undefine(first)
		for range 4 {
			r.boot(h, testcloud.MdevParent)
		}
		successor := r.guests[1+slices.IndexFunc(r.guests[1:], func(g *guest) bool { return slices.Equal(g.handles, former) })]
		r.remove(r.guests[1+slices.IndexFunc(r.guests[1:], func(g *guest) bool { return g != successor })])
		r.move(first, h, testcloud.MdevParent)
		r.rollBack(backup)
		r.run(0, "release ARQ", "arq", "restore", successor.ID)
		r.run(0, "restored", "arq", "restore", first.ID)
		r.run(0, "restored: 2 of 2", "arq", "restore", "--all")
		r.wantRecovered()
	})
}
