package nvmecleanup_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/agent/nvmedriver/simhost"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/reconcile"
)

const slotTwo = "0000:02:00.0"

// move reboots the host with a drive in another slot.
func (w *world) move(from, to string) {
	w.agent.end()
	w.host.Reboot()
	w.check(w.host.Move(map[string]string{from: to}))
	w.startAgent()
	settle(10 * time.Minute)
}

// second is another host.
const second = "compute-2"

// on switches the simulation to another host, so that agents started afterwards run there. Call the returned function
// to switch back.
func (w *world) on(named string) (back func()) {
	host, folder, before := w.host, w.folder, w.named
	w.host, w.folder, w.named = &simhost.Host{}, filepath.Join(filepath.Dir(folder), named), named
	if named == second {
		_, err := w.placement.CreateProvider("", second, "")
		w.check(err)
	}
	return func() { w.host, w.folder, w.named = host, folder, before }
}

func TestMovedAllocatedDriveKeepsItsData(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		second bool              // another drive is there as well
		to     map[string]string // where the drives are afterwards
		bound  string            // driver that the drives are bound to; "" for nvme
		named  string            // new host name; "" keeps it
		gone   bool              // the former provider is deleted
		reason string
	}{
		"another address":                {to: map[string]string{slotOne: slotTwo}, reason: "still allocated at its former address, " + slotOne},
		"another address, with vfio-pci": {to: map[string]string{slotOne: slotTwo}, bound: "vfio-pci", reason: "bind it to the nvme driver"},
		"two changed places":             {second: true, to: map[string]string{slotOne: slotTwo, slotTwo: slotOne}, reason: "still allocated at its former address, " + slotOne},
		"another host name":              {named: "compute-1.example.org", reason: "of host " + hostname},
		"another host name alone":        {named: "compute-1.example.org", gone: true},
	} {
		t.Run(name, func(t *testing.T) {
			withDrive(t, nvmesim.Config{}, func(w *world) {
				w.bind()
				if tt.second {
					w.check(w.host.Plug(slotTwo, nvmesim.Config{Serial: "S2", SanitizeBlock: true}))
					pass(3 * time.Minute)
				}
				w.check(w.host.Assign(slotOne, uuid.NewString()))
				w.check(w.host.Write(slotOne, []byte("of the guest"), 8192))
				w.host.Leave(slotOne)
				w.agent.end()
				w.host.Reboot()
				w.check(w.host.Move(tt.to))
				is := slotOne
				if to := tt.to[slotOne]; to != "" {
					is = to
				}
				if tt.bound != "" {
					w.check(w.host.Bind(w.t.Context(), is, tt.bound))
				}
				if tt.gone {
					for _, p := range slices.Backward(w.placement.Providers("", "", "")) { // children first
						w.check(w.placement.DeleteProvider(p.UUID))
					}
				}
				if tt.named != "" {
					w.named = tt.named
					_, err := w.placement.CreateProvider("", w.named, "")
					w.check(err)
				}
				w.startAgent()
				if tt.named != "" { // an allocation under the former host name blocks the erase, even after adoption
					pass(90 * time.Second)
					w.check(w.drives.Adopt(w.t.Context(), is, "S1"))
				}
				settle(3 * time.Hour)
				if !w.host.Holds(is, []byte("of the guest")) {
					w.t.Error("its data is gone")
				}
				w.says(tt.reason)
			})
		})
	}
}

func TestRepeatedlyMovedDriveIsErasedAfterEachGuest(t *testing.T) {
	for _, late := range []bool{false, true} { // if late, the ARQ is deleted after the drive returns
		t.Run(fmt.Sprint(late), func(t *testing.T) {
			skipIfSlow(t)
			withDrive(t, nvmesim.Config{}, func(w *world) {
				at, to := slotOne, slotTwo
				for i := range 6 {
					secret := []byte(fmt.Sprint("of guest ", i))
					request, state := w.bindOn(hostname, at)
					if state != arq.Bound {
						w.t.Fatalf("%d: %s", i, state)
					}
					w.check(w.host.Assign(at, uuid.NewString()))
					w.check(w.host.Write(at, secret, 4096))
					pass(2 * time.Minute)
					w.host.Leave(at)
					if late {
						w.move(at, to)
						if !w.host.Holds(to, secret) {
							w.t.Fatal("data is gone")
						}
						w.move(to, at)
					}
					w.unbind(request)
					settle(5 * time.Minute)
					if w.host.Holds(at, secret) {
						w.t.Errorf("%d: not erased", i)
					}
					w.move(at, to)
					at, to = to, at
					w.want(reconcile.StateAvailable, 0)
				}
			})
		})
	}
}

func TestDisabledDriveUsedInAnotherSlotLeaksNoData(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		have, err := w.store.Inventory(w.t.Context(), hostname)
		w.check(err)
		id := have.Devices[0].UUID
		_, err = w.store.SetDeviceStatus(w.t.Context(), id, reconcile.StatusMaintaining)
		w.check(err)
		move := func(from, to string) {
			w.agent.end()
			w.host.Reboot()
			w.check(w.host.Move(map[string]string{from: to}))
			w.startAgent()
			settle(10 * time.Minute)
		}
		move(slotOne, slotTwo)
		request, state := w.bindOn(hostname, slotTwo)
		if state != arq.Bound {
			w.t.Fatalf("in the other slot: %s", state)
		}
		secret := []byte("of the guest")
		w.check(w.host.Assign(slotTwo, uuid.NewString()))
		w.check(w.host.Write(slotTwo, secret, 4096))
		w.host.Leave(slotTwo)
		w.agent.end()
		w.unbind(request)
		move(slotTwo, slotOne)
		_, err = w.store.SetDeviceStatus(w.t.Context(), id, reconcile.StatusEnabled)
		w.check(err)
		settle(time.Hour)
		have, err = w.store.Inventory(w.t.Context(), hostname)
		w.check(err)
		for _, d := range have.Devices {
			if d.UUID == id && d.State == reconcile.StateAvailable && d.Deployables[0].Offer != "" && w.host.Holds(slotOne, secret) {
				w.t.Error("it is schedulable with the data of its last guest")
			}
		}
	})
}

func TestRetrySparesADriveAllocatedInAnotherSlot(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		request := w.bind()
		w.agent.end()
		w.check(w.host.Move(map[string]string{slotOne: slotTwo}))
		w.unbind(request)
		w.startAgent()
		pass(65 * time.Minute)
		if _, state := w.bindOn(hostname, slotTwo); state != arq.Bound {
			w.t.Fatalf("in the other slot: %s", state)
		}
		w.check(w.host.Assign(slotTwo, uuid.NewString()))
		w.check(w.host.Write(slotTwo, []byte("of the guest"), 8192))
		pass(3 * time.Minute)
		w.host.Leave(slotTwo)
		w.agent.end()
		w.host.Reboot()
		w.check(w.host.Move(map[string]string{slotTwo: slotOne}))
		w.startAgent()
		pass(3 * time.Minute)
		have, err := w.store.Inventory(w.t.Context(), hostname)
		w.check(err)
		for _, d := range have.Devices {
			if d.State == reconcile.StateError {
				w.check(w.store.RetryCleanup(w.t.Context(), d.UUID))
			}
		}
		settle(10 * time.Minute)
		if !w.host.Holds(slotOne, []byte("of the guest")) {
			w.t.Error("its data is gone")
		}
		w.says("still allocated at its former address, " + slotTwo)
	})
}

func TestDriveRegisteredOnTwoHostsLeaksNoData(t *testing.T) {
	t.Parallel()
	const other = "compute-1.example.org"
	for _, deleted := range []bool{false, true} { // whether the ARQ is deleted before the drive returns
		for _, lent := range []bool{false, true} { // whether the other host's agent has its own state directory
			t.Run(fmt.Sprintf("request deleted: %t, in another machine: %t", deleted, lent), func(t *testing.T) {
				withDrive(t, nvmesim.Config{}, func(w *world) {
					first := w.folder
					rename := func(to string) {
						w.agent.end()
						w.host.Reboot()
						if w.named, w.folder = to, first; lent && to != hostname {
							w.folder = filepath.Join(filepath.Dir(first), "other")
						}
						w.startAgent()
						settle(10 * time.Minute)
					}
					_, err := w.placement.CreateProvider("", other, "")
					w.check(err)
					rename(other)
					request, state := w.bindOn(other, slotOne)
					if state != arq.Bound {
						w.t.Fatalf("under the other name: %s", state)
					}
					secret := []byte("of the first guest")
					w.check(w.host.Assign(slotOne, uuid.NewString()))
					w.check(w.host.Write(slotOne, secret, 4096))
					w.host.Leave(slotOne)
					if deleted {
						w.agent.end() // stop the agent first, so that it does not erase the drive
						w.unbind(request)
					}
					rename(hostname)
					settle(time.Hour)
					if _, state = w.bindOn(hostname, slotOne); state == arq.Bound && w.host.Holds(slotOne, secret) {
						w.t.Error("the second guest can read what the first one wrote")
					}
				})
			})
		}
	}
}

func TestUndeliveredResultIsVoidAfterAHotSwap(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		request := w.bind()
		pass(2 * time.Minute)
		w.unbind(request)
		for w.device(slotOne).State != reconcile.StateCleaning {
			pass(50 * time.Millisecond)
		}
		w.down.Store(true)
		settle(5 * time.Minute)
		w.agent.end()
		w.down.Store(false)
		w.want(reconcile.StateCleaning, 1)
		w.host.Pull(slotOne)
		back := w.on(second)
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S1", SanitizeBlock: true}))
		w.startAgent()
		settle(10 * time.Minute)
		request, state := w.bindOn(second, slotOne)
		if state != arq.Bound {
			w.t.Fatalf("%s: %+v", state, w.drives.Drives())
		}
		settle(5 * time.Minute)
		w.agent.end()
		w.unbind(request)
		back()
		secret := []byte("of the guest")
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S1", SanitizeBlock: true}))
		w.check(w.host.Write(slotOne, secret, 4096))
		w.startAgent()
		settle(time.Hour)
		if _, state := w.bindOn(hostname, slotOne); state == arq.Bound && w.host.Holds(slotOne, secret) {
			w.t.Error("the next guest can read what the last one wrote")
		}
	})
}

func TestDriveOfAForgottenHostIsErasedOnReturn(t *testing.T) {
	for _, mounted := range []bool{false, true} {
		for _, running := range []bool{false, true} {
			t.Run(fmt.Sprint("mounted ", mounted, " running ", running), func(t *testing.T) {
				withDrive(t, nvmesim.Config{}, func(w *world) {
					request := w.bind()
					pass(2 * time.Minute)
					w.check(w.host.Write(slotOne, []byte("of the guest"), 4096))
					if mounted {
						w.check(w.host.Mount(slotOne, "a volume of the guest"))
						w.unbind(request)
						pass(3 * time.Minute)
					}
					if !running {
						w.agent.end()
					}
					if !mounted {
						w.unbind(request)
					}
					if err := w.store.RemoveUncleaned(w.t.Context(), w.device(slotOne).UUID); err != nil && !strings.Contains(err.Error(), "erases it") {
						w.t.Error(err)
					}
					w.host.Leave(slotOne)
					if !running {
						w.host.Reboot()
						w.startAgent()
					}
					settle(10 * time.Minute)
					if w.device(slotOne).State != reconcile.StateAvailable {
						w.t.Errorf("state %q", w.device(slotOne).State)
					}
					if w.host.Holds(slotOne, []byte("of the guest")) {
						w.t.Error("not erased")
					}
				})
			})
		}
	}
}
