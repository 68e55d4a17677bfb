package nvmecleanup_test

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/agent/nvmedriver"
	"github.com/go-cyborg/cyborg/daemons/agent/nvmedriver/simhost"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
)

func TestDriveIsErasedBetweenGuests(t *testing.T) {
	inWorld(t, func(w *world) {
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S1", Model: "simulated", SanitizeCrypto: true, Steps: 3}))
		w.startConductor()
		w.startAgent()
		pass(3 * time.Minute)
		w.want(reconcile.StateAvailable, 0)
		for range 2 {
			request, guest := w.bind(), uuid.NewString()
			w.want(reconcile.StateAllocated, 1)
			secret := []byte("the secret of " + guest)
			w.check(w.host.Assign(slotOne, guest))
			w.check(w.host.Write(slotOne, secret, 4096))
			w.host.Leave(slotOne)
			w.unbind(request)
			pass(3 * time.Minute)
			w.want(reconcile.StateAvailable, 0)
			if w.host.Holds(slotOne, secret) {
				w.t.Error("the next guest can read what this one wrote")
			}
		}
		for _, wrong := range w.host.Wrong() {
			w.t.Error(wrong)
		}
	})
}

func TestConcurrentReleasesEraseEachDriveOnce(t *testing.T) {
	t.Parallel()
	const drives, guests = 8, 4
	for seed := range uint64(5) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			if seed > 0 {
				skipIfSlow(t)
			}
			inSeededWorld(t, seed, func(w *world) {
				erases := make([]atomic.Int64, drives)
				address := func(i int) string { return fmt.Sprintf("0000:%02x:00.0", i+1) }
				for i := range drives {
					w.check(w.host.Plug(address(i), nvmesim.Config{Serial: fmt.Sprint("S", i), SanitizeBlock: true, Steps: 3, Interrupt: func(c string) error {
						if c == "before admin 0x84" {
							erases[i].Add(1)
						}
						return nil
					}}))
				}
				w.startConductor()
				w.startAgent()
				settle(10 * time.Minute)
				for range guests {
					requests := make([]string, drives)
					for i := range requests {
						var state arq.State
						if requests[i], state = w.bindOn(hostname, address(i)); state != arq.Bound {
							w.t.Fatalf("drive %d: %s; %+v", i, state, w.drives.Drives()[i])
						}
						w.check(w.host.Assign(address(i), uuid.NewString()))
					}
					pass(time.Duration(w.random.IntN(300)) * time.Second)
					for i, request := range requests {
						w.host.Leave(address(i))
						w.unbind(request)
						pass(time.Duration(w.random.IntN(3000)) * time.Millisecond)
					}
					settle(5 * time.Minute)
				}
				for i := range erases {
					if n := erases[i].Load(); n != guests+1 {
						w.t.Errorf("drive %d was erased %d times", i, n)
					}
				}
			})
		})
	}
}

func TestRoutineOperationsKeepADriveInService(t *testing.T) {
	t.Parallel()
	for name, play := range map[string]func(*world){
		"a guest after the state directory was lost": func(w *world) {
			w.agent.end()
			w.check(os.RemoveAll(w.folder))
			w.startAgent()
			pass(3*time.Minute + 20*time.Second)
			request := w.bind()
			w.check(w.host.Assign(slotOne, uuid.NewString())) // the guest starts before the agent learns about the bind
			settle(10 * time.Minute)
			w.host.Leave(slotOne)
			w.unbind(request)
		},
		"declared clean after a guest changed the firmware": func(w *world) {
			request := w.bind()
			pass(20 * time.Second)
			w.check(w.host.Assign(slotOne, uuid.NewString()))
			settle(10 * time.Minute)
			w.check(w.host.Change(slotOne, func(c *nvmesim.Config) { c.Firmware = "2.0" }))
			w.host.Leave(slotOne)
			w.unbind(request)
			settle(10 * time.Minute)
			w.want(reconcile.StateError, 1)
			w.check(w.store.ForceAvailable(w.t.Context(), w.device(slotOne).UUID))
		},
		"declared clean after the host had it for hours": func(w *world) {
			request := w.bind()
			pass(2 * time.Minute)
			w.check(w.host.Mount(slotOne, "a volume of the guest"))
			w.unbind(request)
			pass(65 * time.Minute)
			w.want(reconcile.StateError, 1)
			w.host.Leave(slotOne)
			w.check(w.store.ForceAvailable(w.t.Context(), w.device(slotOne).UUID))
		},
		"an update that the next guest's start brings": func(w *world) {
			w.check(w.host.Change(slotOne, func(c *nvmesim.Config) { c.NextFirmware = "2.0" }))
			pass(3 * time.Minute)
			request := w.bind()
			w.check(w.host.Change(slotOne, func(c *nvmesim.Config) { c.NextFirmware, c.Firmware = "", "2.0" }))
			pass(3 * time.Minute)
			w.unbind(request)
		},
		"in use for a moment before and after an outage": func(w *world) {
			request := w.bind()
			pass(3 * time.Minute)
			w.check(w.host.Mount(slotOne, "a volume of the guest"))
			w.unbind(request)
			pass(90 * time.Second)
			w.down.Store(true)
			pass(70 * time.Minute)
			w.down.Store(false)
			pass(2 * time.Minute)
			w.host.Leave(slotOne)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withDrive(t, nvmesim.Config{}, func(w *world) {
				play(w)
				settle(10 * time.Minute)
				w.want(reconcile.StateAvailable, 0)
				settle(2 * time.Hour)
				w.want(reconcile.StateAvailable, 0)
				if w.t.Failed() {
					w.t.Logf("%+v", w.drives.Drives())
				}
			})
		})
	}
}

func TestHostDriverIsRestoredAfterAnErase(t *testing.T) {
	t.Parallel()
	for _, restart := range []bool{false, true} {
		t.Run(fmt.Sprint("restart: ", restart), func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S1", SanitizeBlock: true, Steps: 6}))
				w.startConductor()
				w.startAgent()
				settle(5 * time.Minute)
				w.check(w.host.Bind(w.t.Context(), slotOne, "vfio-pci"))
				pass(2 * time.Minute)
				w.unbind(w.bind())
				pass(10 * time.Second)
				w.want(reconcile.StateCleaning, 1)
				if restart {
					w.agent.end()
					w.startAgent()
				}
				settle(5 * time.Minute)
				w.want(reconcile.StateAvailable, 0)
				if driver, err := w.host.Driver(w.t.Context(), slotOne); err != nil || driver != "vfio-pci" {
					w.t.Errorf("%q has it, %v", driver, err)
				}
			})
		})
	}
}

func TestEraseResultIsDeliveredAfterABusOutage(t *testing.T) {
	inWorld(t, func(w *world) {
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S1", SanitizeBlock: true, Steps: 6}))
		w.startConductor()
		w.startAgent()
		pass(5 * time.Second)
		w.want(reconcile.StateCleaning, 1)
		w.down.Store(true)
		settle(5 * time.Minute)
		w.want(reconcile.StateCleaning, 1)
		if d := w.drives.Drives()[0]; !d.Undelivered || w.drives.Retries()["finish"] == 0 {
			w.t.Errorf("%+v, %v", d, w.drives.Retries())
		}
		w.down.Store(false)
		pass(3 * time.Minute)
		w.want(reconcile.StateAvailable, 0)
		if d := w.drives.Drives()[0]; d.Undelivered {
			w.t.Errorf("%+v", d)
		}
	})
}

// dead is a machine with one drive whose controller does not come up any more.
type dead struct {
	*simhost.Host
	is *atomic.Bool
}

func (d dead) Find(address string) (nvmedriver.Drive, error) {
	if d.is.Load() {
		return nvmedriver.Drive{}, errors.New("0 controllers there")
	}
	return d.Host.Find(address)
}

func TestUnresponsiveFreeDriveIsNotReported(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		have, err := w.store.Inventory(w.t.Context(), hostname)
		w.check(err)
		var gone atomic.Bool
		d, err := nvmedriver.New(nvmedriver.Config{
			Host: hostname, DeviceSpec: []pci.OptionValue{{Text: "{}"}}, Folder: w.folder, Scanner: w.host, Machine: dead{w.host, &gone},
		})
		w.check(err)
		offered := func() int {
			d.Stored(w.t.Context(), have)
			found, err := d.Discover(w.t.Context())
			w.check(err)
			return len(found)
		}
		if n := offered(); n != 1 {
			w.t.Errorf("%d drives are offered", n)
		}
		gone.Store(true)
		offered()
		pass(2 * time.Minute)
		if n := offered(); n != 0 || !strings.Contains(fmt.Sprint(d.Drives()), "its controller does not answer") {
			w.t.Errorf("%d drives are offered, status: %+v", n, d.Drives())
		}
	})
}

func TestFailedDriveIsErasedOnlyAfterARetry(t *testing.T) {
	inWorld(t, func(w *world) {
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S1", SanitizeBlock: true, Fail: true}))
		w.startConductor()
		w.startAgent()
		settle(5 * time.Minute)
		w.want(reconcile.StateError, 1)
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S1", SanitizeBlock: true})) // it works again
		settle(5 * time.Minute)
		w.want(reconcile.StateError, 1)
		w.check(w.store.RetryCleanup(w.t.Context(), w.device(slotOne).UUID))
		pass(3 * time.Minute)
		w.want(reconcile.StateAvailable, 0)
	})
}

func TestAdoptRefusesUsedReplacedAndCleanDrives(t *testing.T) {
	inWorld(t, func(w *world) {
		refused := func(serial, says string) {
			w.t.Helper()
			if err := w.drives.Adopt(w.t.Context(), slotOne, serial); err == nil || !strings.Contains(err.Error(), says) {
				w.t.Errorf("%v does not say %q", err, says)
			}
		}
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S1", SanitizeBlock: true, Fail: true}))
		w.check(w.host.Write(slotOne, []byte("old"), 8192))
		w.startConductor()
		w.startAgent()
		pass(3 * time.Minute)
		w.check(w.host.Mount(slotOne, "/srv"))
		refused("S1", "mounted on /srv")
		w.host.Leave(slotOne)
		w.check(w.drives.Adopt(w.t.Context(), slotOne, "S1"))
		settle(5 * time.Minute)
		w.want(reconcile.StateError, 1)
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S2", SanitizeBlock: true}))
		pass(2 * time.Minute)
		refused("S2", "cyborg-manage nvme force-available")
		w.check(w.store.ForceAvailable(w.t.Context(), w.device(slotOne).UUID))
		settle(10 * time.Minute)
		w.want(reconcile.StateAvailable, 0)
		refused("S2", "there is nothing to adopt")
	})
}
