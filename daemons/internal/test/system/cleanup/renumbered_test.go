package cleanup_test

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/reconcile"
)

const slotThree = "0000:03:00.0"

// withStoppedServers runs a test with two stopped servers, on the drives at slotOne and slotTwo. Each drive holds its server's ID.
func withStoppedServers(t *testing.T, play func(w *world, first, second *testcloud.Server)) {
	t.Helper()

	withDrive(t, nvmesim.Config{}, func(w *world) {
		w.Must(w.Drives.Plug(slotTwo, nvmesim.Config{Serial: "S2", SanitizeBlock: true}))
		w.settle(3 * time.Minute)

		boot := func(address string) *testcloud.Server {
			s := w.Boot(w.Provider(address))
			w.Must(w.Drives.Write(address, []byte(s.ID), 8192))
			return s
		}

		first, second := boot(slotOne), boot(slotTwo)
		w.settle(2 * time.Minute)
		play(w, first, second)
	})
}

// rebootWith moves the drives while the host is off, and waits only for the agent's first report.
func (w *world) rebootWith(moves map[string]string, whileOff func()) {
	w.Host.Reboot()
	w.Must(w.Drives.Move(moves))
	whileOff()
	w.StartAgent()
	time.Sleep(time.Second)
}

func (w *world) wantOwnDrive(s *testcloud.Server, address string) {
	w.Helper()
	if got, err := s.Start(); err != nil || !slices.Equal(got, []string{address}) || !w.Drives.Holds(address, []byte(s.ID)) {
		w.Errorf("a start attaches %v (%v), want %s with the server's data", got, err, address)
	}
}

func (w *world) wantNoStart(s *testcloud.Server) {
	w.Helper()
	if got, err := s.Start(); err == nil {
		w.Errorf("a start attaches %v, want a refusal", got)
	}
}

// wantErasedAfterDelete checks that the drive's owner record and erase records have followed it too.
func (w *world) wantErasedAfterDelete(s *testcloud.Server, address string) {
	w.Helper()

	s.Delete()
	w.settle(5 * time.Minute)
	if d := w.Provider(address).Device(); d.State != reconcile.StateAvailable || w.Drives.Holds(address, []byte(s.ID)) {
		w.Errorf("the drive at %s is %q after its server was deleted", address, d.State)
	}
	if out := w.Manage("nvme", "certificate", "--instance", s.ID); out.Code != 0 {
		w.Errorf("certificate: %+v", out)
	}
}

func TestStoppedServersKeepTheirRenumberedDrives(t *testing.T) {
	t.Parallel()

	for name, moves := range map[string]map[string]string{
		"shift": {slotOne: slotTwo, slotTwo: slotThree},
		"swap":  {slotOne: slotTwo, slotTwo: slotOne},
	} {
		for loss, lose := range map[string]func(*world){
			"":                                func(*world) {},
			" with a lost state directory":    func(w *world) { w.Must(os.RemoveAll(w.stateDir())) },
			" in the same boot as an upgrade": func(w *world) { w.Exec("DELETE FROM go_cyborg_registers") },
		} {
			t.Run(name+loss, func(t *testing.T) {
				withStoppedServers(t, func(w *world, first, second *testcloud.Server) {
					w.rebootWith(moves, func() { lose(w) })
					w.wantOwnDrive(first, moves[slotOne])
					w.wantOwnDrive(second, moves[slotTwo])
					w.wantErasedAfterDelete(first, moves[slotOne])
					w.wantOwnDrive(second, moves[slotTwo])
				})
			})
		}
	}
}

func TestFreeAndReleasedDrivesFollowAShift(t *testing.T) {
	withStoppedServers(t, func(w *world, first, second *testcloud.Server) {
		w.wantErasedAfterDelete(first, slotOne)
		w.StopAgent()
		second.Delete()
		w.rebootWith(map[string]string{slotOne: slotTwo, slotTwo: slotThree}, func() { w.Must(w.Drives.Plug(slotOne, nvmesim.Config{Serial: "S3", SanitizeBlock: true})) })
		if free := w.Provider(slotTwo).Units().Free(); free != 1 {
			w.Errorf("the clean drive has %d free units after the first report", free)
		}
		w.wantErasedAfterDelete(second, slotThree)
		if state := w.Provider(slotOne).Device().State; state != reconcile.StateAvailable {
			w.Errorf("the new drive at the vacated address is %q", state)
		}
	})
}

func TestNewDriveNeverReplacesAServersDrive(t *testing.T) {
	withStoppedServers(t, func(w *world, first, second *testcloud.Server) {
		w.rebootWith(nil, func() { w.Must(w.Drives.Plug(slotOne, nvmesim.Config{Serial: "S3", SanitizeBlock: true})) })
		w.wantNoStart(first)
		w.wantOwnDrive(second, slotTwo)
		first.Delete()
		w.settle(5 * time.Minute)
		w.Manage("nvme", "force-available", w.Provider(slotOne).Device().UUID, "--force")
	})
}

func TestDriveOnTheAddressOfAPulledOneGoesToItsOwnServer(t *testing.T) {
	withStoppedServers(t, func(w *world, first, second *testcloud.Server) {
		const shelf = "0001:01:00.0" // no rule selects it
		w.selectDrives(`{"address": "0000:*:*.*"}`)
		w.rebootWith(map[string]string{slotTwo: slotOne, slotOne: shelf}, func() { w.Must(w.Drives.Bind(w.Context(), shelf, "")) })
		w.settle(2 * time.Hour)
		w.wantNoStart(first)

		w.rebootWith(map[string]string{shelf: slotThree}, func() {})
		w.wantOwnDrive(second, slotOne)
		w.wantOwnDrive(first, slotThree)
		w.wantErasedAfterDelete(first, slotThree)
	})
}

func TestHiddenDrivesWaitUntilTheyShowTheirSerialNumbers(t *testing.T) {
	withStoppedServers(t, func(w *world, first, second *testcloud.Server) {
		bindAll := func(driver string) {
			w.Must(w.Drives.Bind(w.Context(), slotTwo, driver))
			w.Must(w.Drives.Bind(w.Context(), slotThree, driver))
		}

		w.rebootWith(map[string]string{slotOne: slotTwo, slotTwo: slotThree}, func() { bindAll("vfio-pci") })
		w.wantNoStart(first)
		w.wantNoStart(second)
		if out := w.Manage("host", "show", hostname); !strings.Contains(out.Stdout, "no running guest has to the nvme driver") {
			w.Errorf("host show: %+v", out)
		}

		bindAll("nvme")
		w.settle(2 * time.Minute)
		w.wantOwnDrive(first, slotTwo)
		w.wantOwnDrive(second, slotThree)
	})
}

func TestUnselectedDriveIsNotErasedAtASelectedAddress(t *testing.T) {
	inWorld(t, func(w *world) {
		hostData := []byte("of the host")
		w.selectDrives(`{"address": "` + slotTwo + `"}`)
		w.Hardware.Config += "adopt_nonempty = true\n"
		w.Must(w.Drives.Plug(slotOne, nvmesim.Config{Serial: "HOST", SanitizeBlock: true}))
		w.Must(w.Drives.Plug(slotTwo, nvmesim.Config{Serial: "S2", SanitizeBlock: true}))
		w.Must(w.Drives.Write(slotOne, hostData, 8192))
		w.StartAgent()
		w.settle(3 * time.Minute)

		w.rebootWith(map[string]string{slotOne: slotTwo, slotTwo: slotThree}, func() {})
		w.settle(3 * time.Hour)
		if !w.Drives.Holds(slotTwo, hostData) || w.Provider(slotTwo).Units().Free() > 0 {
			w.Error("the host's drive was erased or is schedulable")
		}
		if out := w.Manage("host", "show", hostname); !strings.Contains(out.Stdout, "is now selected, because of the device_spec of") {
			w.Errorf("host show: %+v", out)
		}
	})
}

func TestUpgradeReturnsADriveThatHadMovedBefore(t *testing.T) {
	withStoppedServers(t, func(w *world, first, second *testcloud.Server) {
		w.stopFollowing()
		w.rebootWith(map[string]string{slotOne: slotTwo, slotTwo: slotThree}, func() {})
		w.settle(10 * time.Minute)
		w.Must(w.Store.Upgrade(w.Context(), "")) // no service restarts
		time.Sleep(61 * time.Second)
		w.wantOwnDrive(first, slotTwo)
		w.wantOwnDrive(second, slotThree)
		w.wantErasedAfterDelete(second, slotThree)
	})
}

func TestRestoreDoesNotUndoAMoveOfDrivesThatGuestsHide(t *testing.T) {
	t.Parallel()

	for name, moves := range map[string]map[string]string{
		"shift": {slotOne: slotTwo, slotTwo: slotThree},
		"swap":  {slotOne: slotTwo, slotTwo: slotOne},
	} {
		t.Run(name, func(t *testing.T) {
			withStoppedServers(t, func(w *world, first, second *testcloud.Server) {
				restore := w.backupAll()
				w.rebootWith(moves, func() {})
				w.Must(w.Drives.Assign(moves[slotOne], first.ID))
				w.Must(w.Drives.Assign(moves[slotTwo], second.ID))
				w.restoreAndRestart(restore)

				w.wantOwnDrive(first, moves[slotOne])
				w.wantOwnDrive(second, moves[slotTwo])
				w.Drives.Leave(moves[slotOne])
				w.wantErasedAfterDelete(first, moves[slotOne])
			})
		})
	}
}

func TestDefinitionsShowALostSwapOfDrivesThatTheAgentCannotIdentify(t *testing.T) {
	t.Parallel()

	for name, hideSerials := range map[string]func(w *world, startGuests func()){
		"the guests start before the agent": func(w *world, startGuests func()) { w.rebootWith(nil, startGuests) },
		"the state directory is lost": func(w *world, startGuests func()) {
			startGuests()
			w.reinstall()
		},
	} {
		t.Run(name, func(t *testing.T) {
			withStoppedServers(t, func(w *world, first, second *testcloud.Server) {
				restore := w.backupAll()
				w.rebootWith(map[string]string{slotOne: slotTwo, slotTwo: slotOne}, func() {})
				first.DefineGuest(w.Host) // one definition must suffice
				hideSerials(w, func() {
					w.Must(w.Drives.Assign(slotTwo, first.ID))
					w.Must(w.Drives.Assign(slotOne, second.ID))
				})
				w.settle(2 * time.Minute)
				w.wantOwnDrive(first, slotTwo)
				w.restoreAndRestart(restore)

				w.wantNoStart(first)
				w.wantNoStart(second)
				if out := w.Manage("arq", "restore", first.ID); !strings.Contains(out.Stderr, "bind these drives to the nvme driver") {
					w.Errorf("arq restore: %+v", out)
				}
				if out := w.Manage("audit"); strings.Count(out.Stdout, "drives may have changed places") != 2 {
					w.Errorf("audit: %+v", out)
				}
				w.Drives.Leave(slotOne)
				w.Drives.Leave(slotTwo)
				w.settle(2 * time.Minute)
				w.wantOwnDrive(first, slotTwo)
				w.wantOwnDrive(second, slotOne)
				w.wantErasedAfterDelete(first, slotTwo)
			})
		})
	}
}
