package instances_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

func (b bay) findDefinition(s *testcloud.Server) string {
	return filepath.Join(b.host.Dir, "libvirt", s.ID+".xml")
}

// misdate makes a definition look as if the host's clock had been wrong by an offset.
func (b bay) misdate(s *testcloud.Server, offset time.Duration) {
	b.Must(os.Chtimes(b.findDefinition(s), time.Time{}, time.Now().Add(offset)))
}

// runDatedGPUs runs a host with three GPUs on which a database can be restored. keys extends their rule.
func runDatedGPUs(t *testing.T, keys string, test func(bay, *recovery)) {
	testcloud.Run(t, testcloud.Options{Config: "[conductor]\nrelease_orphaned_arqs = false\n"}, func(c *testcloud.Cloud) {
		r := &recovery{Cloud: c, empty: c.Backup()}
		r.hosts = append(r.hosts, c.AddHost("cn1", testcloud.Hardware{
			Devices: listGPUs("1b slot=1 iommu=1", "2b slot=2 iommu=2", "3b slot=3 iommu=3"),
			Config:  strings.Replace(allGPUs, `"10de"`, `"10de"`+keys, 1), SimulatesCleanup: true,
		}))
		test(bay{c, r.hosts[0]}, r)
	})
}

// runWithAndWithoutCleanup runs runDatedGPUs twice. Only cards with a cleanup have recorded owners.
func runWithAndWithoutCleanup(t *testing.T, test func(bay, *recovery)) {
	t.Parallel()
	for name, keys := range map[string]string{"plain": "", "cleanup": `, "cleanup_command": ["/bin/sh"]`} {
		t.Run(name, func(t *testing.T) { runDatedGPUs(t, keys, test) })
	}
}

func (b bay) rotate() {
	b.renumber(map[string]string{"1b": "2b", "2b": "3b", "3b": "1b"})
	b.Pass(3 * time.Minute)
}

func TestARQOutranksAMisdatedDefinition(t *testing.T) {
	runWithAndWithoutCleanup(t, func(b bay, r *recovery) {
		server := r.boot(b.host, onBus("1b"))
		b.rotate()
		b.misdate(server.Server, 0) // libvirt rewrites the file with its old addresses
		b.Pass(3 * time.Minute)
		b.wantFree("1b", "3b")
		b.wantProblem()
		wantAudit(b.Cloud)
	})
}

func TestMisdatedDefinitionDoesNotMakeAServerTheOwnerOfAnotherModel(t *testing.T) {
	hardware := testcloud.Hardware{
		Devices:          listGPUs("1b slot=1 iommu=1") + onBus("2b") + "  1002  740f  0302  vfio-pci  0  slot=2 iommu=2\n",
		Config:           allGPUs + `device_spec = {"vendor_id": "1002", "cleanup_command": ["/bin/sh"]}` + "\n",
		SimulatesCleanup: true,
	}
	runBay(t, hardware, func(b bay) {
		server := b.Boot(b.at("1b"))
		b.renumber(map[string]string{"1b": "2b", "2b": "1b"})
		server.DefineGuestWith(b.host, onBus("1b"))
		b.Pass(3 * time.Minute)
		server.DefineGuest(b.host) // a hard reboot
		b.Pass(5 * time.Minute)
		b.wantFree("1b")
	})
}

func TestGuestWithoutARQKeepsItsCardUnderAWrongClock(t *testing.T) {
	runDatedGPUs(t, "", func(b bay, _ *recovery) {
		earlier, later := b.NewServer(), b.NewServer()
		earlier.DefineGuestWith(b.host, onBus("1b"))
		b.misdate(earlier, 24*time.Hour)
		b.Pass(time.Minute)
		b.rotate()
		b.wantFree("1b", "3b")

		later.DefineGuestWith(b.host, onBus("3b"))
		b.misdate(later, -24*time.Hour)
		b.Pass(time.Minute)
		b.wantFree("1b")
		if out := b.Manage("host", "show", "cn1"); strings.Contains(out.Stdout, "virsh destroy") {
			t.Errorf("host show: %s\nwant no advice to destroy a guest", out.Stdout)
		}
	})
}

func TestUnreadableDefinitionKeepsItsCardWithheld(t *testing.T) {
	runDatedGPUs(t, "", func(b bay, _ *recovery) {
		damaged, removed := b.NewServer(), b.NewServer()
		damaged.DefineGuestWith(b.host, onBus("1b"))
		removed.DefineGuestWith(b.host, onBus("2b"))
		b.Pass(time.Minute)
		b.Must(os.Truncate(b.findDefinition(damaged), 10))
		removed.UndefineGuest()
		b.Pass(2 * time.Minute)
		b.wantFree("2b", "3b")

		dir := filepath.Dir(b.findDefinition(damaged))
		b.Must(os.RemoveAll(dir))
		b.Pass(2 * time.Minute)
		b.wantFree("2b", "3b")

		b.Must(os.Mkdir(dir, 0o700))
		b.Pass(2 * time.Minute)
		b.wantFree("1b", "2b", "3b")
	})
}

// wantRestoreByDevice checks that only --device restores the guests, which have the cards on the given buses.
func (r *recovery) wantRestoreByDevice(b bay, buses ...string) {
	r.Helper()
	for _, g := range r.guests {
		r.run(1, "name its devices with --device", "arq", "restore", g.ID)
	}
	for i, g := range r.guests {
		r.run(0, "restored", "arq", "restore", g.ID, "--device", onBus(buses[i]))
	}
	r.Pass(3 * time.Minute)
	for i, g := range r.guests {
		b.wantStart(g.Server, onBus(buses[i]))
	}
}

func TestRestoreAsksForTheDeviceIfTheDatabaseMisdatesARenumbering(t *testing.T) {
	runWithAndWithoutCleanup(t, func(b bay, r *recovery) {
		backup := b.Backup()
		b.rotate()
		first := r.boot(b.host, onBus("2b"))
		r.boot(b.host, onBus("3b"))
		r.rollBack(backup)
		if strings.Contains(b.host.Hardware.Config, "cleanup_command") { // the recorded owner exposes a wrong answer
			r.run(1, "on the same host has one of its devices", "arq", "restore", first.ID, "--device", onBus("3b"), "--dry-run")
		} else {
			r.run(0, "--device overrules", "arq", "restore", first.ID, "--device", onBus("3b"), "--dry-run")
		}
		r.wantRestoreByDevice(b, "2b", "3b")
		b.wantFree("1b")
		wantAudit(b.Cloud)
	})
}

func TestRestoreAsksForTheDeviceIfTheAllocationsMissedASwap(t *testing.T) {
	runWithAndWithoutCleanup(t, func(b bay, r *recovery) {
		backup := b.Backup()
		r.boot(b.host, onBus("1b"))
		r.boot(b.host, onBus("2b"))
		b.host.Renumber(map[string]string{"1b": "2b", "2b": "1b"})
		r.rollBack(backup)
		r.wantRestoreByDevice(b, "2b", "1b")
		b.wantFree("3b")
	})
}

func TestRestoreAsksForTheDeviceIfALostDatabaseKnowsNoRenumbering(t *testing.T) {
	runWithAndWithoutCleanup(t, func(b bay, r *recovery) {
		server := r.boot(b.host, onBus("1b"))
		b.setBootID("second")
		b.Must(os.WriteFile(filepath.Join(b.host.Dir, "proc/stat"), fmt.Appendf(nil, "btime %d\n", time.Now().Unix()), 0o600))
		b.rotate()
		r.rollBack(r.empty)
		r.wantRestoreByDevice(b, "2b")

		server.DefineGuest(b.host) // a hard reboot
		b.Pass(5 * time.Minute)
		b.wantFree("1b", "3b")
	})
}

func TestRestoreAcceptsAnUncertainDefinitionThatPlacementConfirms(t *testing.T) {
	runWithAndWithoutCleanup(t, func(b bay, r *recovery) {
		b.rotate()
		backup := b.Backup()
		server := r.boot(b.host, onBus("2b"))
		r.rollBack(backup)
		r.run(0, "restored: 1 of 1", "arq", "restore", "--all")
		b.wantStart(server.Server, onBus("2b"))
		b.Pass(time.Minute)
	})
}

func TestGuestThatARestoredDatabaseNeverSawKeepsEveryCardThatItMayHave(t *testing.T) {
	runDatedGPUs(t, "", func(b bay, r *recovery) {
		backup := b.Backup()
		b.rotate()
		guest := b.NewServer()
		guest.DefineGuestWith(b.host, onBus("2b"))
		b.Pass(time.Minute)
		r.rollBack(backup)
		b.wantFree("1b")

		b.NewServer().DefineGuestWith(b.host, onBus("1b")) // a changed inspection confirms nothing
		b.Pass(2 * time.Minute)
		b.wantFree()

		guest.DefineGuestWith(b.host, onBus("2b")) // a hard reboot
		b.Pass(2 * time.Minute)
		b.wantFree("3b")
	})
}

func TestServerThatLosesItsARQsAfterARenumberingKeepsOnlyItsOwnCard(t *testing.T) {
	runDatedGPUs(t, "", func(b bay, r *recovery) {
		server := r.boot(b.host, onBus("1b"))
		b.rotate()
		b.Must(server.DeleteARQs())
		b.Pass(2 * time.Minute)
		b.wantFree("1b", "3b")
		b.mustManage("arq", "restore", server.ID)
	})
}

func TestWrongDeviceIsExposedAlthoughNoAllocationProtectsIt(t *testing.T) {
	runWithAndWithoutCleanup(t, func(b bay, r *recovery) {
		backup := b.Backup()
		first := r.boot(b.host, onBus("1b"))
		second := r.boot(b.host, onBus("2b"))
		b.host.Renumber(map[string]string{"1b": "2b", "2b": "3b", "3b": "1b"})
		r.rollBack(backup)
		r.run(1, second.ID, "arq", "restore", first.ID, "--device", onBus("3b"), "--dry-run")
		r.wantRestoreByDevice(b, "2b", "3b")
	})
}

// Only the definition knows the server, and its address has had two meanings.
func TestDriveAtARenumberedAddressIsRestoredByName(t *testing.T) {
	runBay(t, testcloud.Drives(onBus("01"), onBus("02")), func(b bay) {
		b.renumber(map[string]string{"01": "02", "02": "03"})
		b.Pass(3 * time.Minute)
		restore := b.Backup()
		restorePlacement := b.BackupPlacement()
		b.host.StopAgent()
		s := b.bootStopped(b.at("02"))
		b.Must(b.host.Drives.Write(onBus("02"), mirroredData(), 8192))
		profile := store.Profile{Name: "test"}
		profile.Groups = append(profile.Groups, s.ARQs()[0].Group)
		restore()
		restorePlacement()
		_, err := b.Store.CreateProfile(b.Context(), profile)
		b.Must(err)
		b.host.StartAgent()
		b.Pass(3 * time.Minute)

		if out := b.Manage("arq", "restore", s.ID); !strings.Contains(out.Stderr, "--device") {
			b.Errorf("arq restore prints %+v, want it to ask for --device", out)
		}
		b.mustManage("arq", "restore", s.ID, "--device", onBus("02"))
		b.wantRestart(s, onBus("02"))
		b.Pass(15 * time.Minute)
		if !b.host.Drives.Holds(onBus("02"), mirroredData()) {
			b.Error("the drive has lost its data")
		}
		b.wantFree("03")
	})
}
