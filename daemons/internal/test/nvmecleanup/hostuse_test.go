package nvmecleanup_test

import (
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/reconcile/reconciletest"
)

// TestDataOfOthersStays: somebody else than a guest of this cloud writes to a drive, in every way that gets past the rules for
// drives that were never seen. The data stays on the drive, and no guest is offered it.
func TestDataOfOthersStays(t *testing.T) {
	t.Parallel()
	const data = "the only copy"
	s1 := nvmesim.Config{Serial: "S1", SanitizeBlock: true}
	mount := func(w *world, address string) {
		w.check(w.host.Mount(address, "/srv"))
		w.check(w.host.Write(address, []byte(data), 8192))
	}
	for name, tt := range map[string]struct {
		play func(*world) // begins with a free drive at slotOne, and ends when nobody uses the drive any more
		new  bool         // it begins with nothing
		at   string       // where the data is then; "" for slotOne
	}{
		"mounted, and the card moved": {at: slotTwo, play: func(w *world) {
			mount(w, slotOne)
			pass(3 * time.Minute)
			w.agent.end()
			w.host.Reboot()
			w.check(w.host.Move(map[string]string{slotOne: slotTwo}))
			w.startAgent()
		}},
		"mounted where it is seen first after a move": {at: slotTwo, play: func(w *world) {
			w.agent.end()
			w.check(w.host.Move(map[string]string{slotOne: slotTwo}))
			mount(w, slotTwo)
			w.startAgent()
			pass(2 * time.Hour)
			w.host.Leave(slotTwo)
		}},
		"mounted while no conductor answers": {play: func(w *world) {
			w.conductor.end()
			mount(w, slotOne)
			pass(10 * time.Minute)
			w.host.Leave(slotOne)
			pass(2 * time.Minute)
			w.startConductor()
		}},
		"mounted while Placement is away": {play: func(w *world) {
			w.away.Store(true)
			mount(w, slotOne)
			pass(10 * time.Minute)
			w.host.Leave(slotOne)
			pass(2 * time.Minute)
			w.away.Store(false)
		}},
		"mounted before the conductor knows that it is clean": {play: func(w *world) {
			w.unbind(w.bind())
			pass(3 * time.Second)
			w.down.Store(true)
			pass(10 * time.Minute)
			mount(w, slotOne)
			pass(10 * time.Minute)
			w.host.Leave(slotOne)
			w.down.Store(false)
		}},
		"updated and mounted while the agent was off": {play: func(w *world) {
			w.agent.end()
			updated := s1
			updated.Firmware = "2.0"
			w.check(w.host.Plug(slotOne, updated))
			mount(w, slotOne)
			w.startAgent()
			pass(10 * time.Minute)
			w.host.Leave(slotOne)
		}},
		"in a pool that Linux does not name": {play: func(w *world) {
			w.host.Secretive = true
			mount(w, slotOne)
			pass(10 * time.Minute)
			w.host.Leave(slotOne)
		}},
		"with a guest that was started by hand": {play: func(w *world) {
			w.check(w.host.Assign(slotOne, "a guest of virsh"))
			w.check(w.host.Write(slotOne, []byte(data), 8192))
			pass(time.Hour)
			w.host.Leave(slotOne)
		}},
		"exchanged behind vfio-pci between two passes": {play: func(w *world) {
			w.check(w.host.Bind(w.t.Context(), slotOne, "vfio-pci"))
			pass(3 * time.Minute)
			w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S2", SanitizeBlock: true}))
			w.check(w.host.Write(slotOne, []byte(data), 8192))
			w.check(w.host.Bind(w.t.Context(), slotOne, "vfio-pci"))
		}},
		"left out by the rules and mounted": {play: func(w *world) {
			w.agent.end()
			w.rules = `{"vendor_id": "1234"}`
			w.startAgent()
			mount(w, slotOne)
			pass(time.Hour)
			w.agent.end()
			w.host.Reboot()
			w.rules = "{}"
			w.startAgent()
		}},
		"another drive with the same serial number": {at: slotTwo, play: func(w *world) {
			w.check(w.host.Plug(slotTwo, nvmesim.Config{Serial: "S1", SanitizeBlock: true}))
			w.check(w.host.Write(slotTwo, []byte(data), 8192))
		}},
		"written while it is read for the first time": {new: true, play: func(w *world) {
			reads, large := 0, s1
			large.NamespaceSize = 64 << 20
			large.Interrupt = func(c string) error {
				if c != "before read" {
					return nil
				}
				if reads++; reads == 350 {
					go func() {
						mount(w, slotOne)
						_, _ = w.drives.Discover(w.t.Context()) // a pass, of which a real reading takes dozens
						w.host.Leave(slotOne)
					}()
				}
				return nil
			}
			w.check(w.host.Plug(slotOne, large))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				if !tt.new {
					w.check(w.host.Plug(slotOne, s1))
				}
				w.startConductor()
				w.startAgent()
				pass(3 * time.Minute)
				if !tt.new {
					w.want(reconcile.StateAvailable, 0)
				}
				tt.play(w)
				pass(30 * time.Minute)
				at := slotOne
				if tt.at != "" {
					at = tt.at
				}
				if !w.host.Holds(at, []byte(data)) {
					w.t.Errorf("it is gone; the driver says %+v", w.drives.Drives())
				}
				have, err := w.store.Inventory(w.t.Context(), hostname)
				w.check(err)
				for _, d := range have.Devices {
					if d.State == reconcile.StateAvailable && strings.Contains(d.Deployables[0].Name, at) {
						w.t.Errorf("a guest can have it; the driver says %+v", w.drives.Drives())
					}
				}
			})
		})
	}
}

// TestHostTakesDrive: somebody mounts a free drive on the host. It is not offered any more, and is not erased without a question
// after that.
func TestHostTakesDrive(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		w.check(w.host.Mount(slotOne, "/srv"))
		w.check(w.host.Write(slotOne, []byte("of the operator"), 8192))
		pass(3 * time.Minute)
		w.wantNone("mounted on /srv")
		w.host.Leave(slotOne)
		w.agent.end()
		w.startAgent()
		pass(time.Hour)
		w.wantNone("cyborg-agent nvme adopt")
		if !w.host.Holds(slotOne, []byte("of the operator")) {
			w.t.Error("its data is gone")
		}
	})
}

// TestFilledMeanwhile: a drive was empty when it was seen, nova-compute has no provider for an hour, and somebody uses the drive
// until then.
func TestFilledMeanwhile(t *testing.T) {
	inWorld(t, func(w *world) {
		w.placement = &reconciletest.Placement{}
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S1", SanitizeBlock: true}))
		w.startConductor()
		w.startAgent()
		pass(time.Hour)
		w.check(w.host.Write(slotOne, []byte("the only copy"), 8192))
		_, err := w.placement.CreateProvider("", hostname, "")
		w.check(err)
		pass(10 * time.Minute)
		w.want(reconcile.StateError, 1)
		w.says("it was empty when it was admitted, but now holds")
		if !w.host.Holds(slotOne, []byte("the only copy")) {
			w.t.Error("its data is gone")
		}
	})
}

// TestOddSerial: the host uses a free drive until the agent has ended. Its serial number is like the names in the agent's folder.
func TestOddSerial(t *testing.T) {
	for _, serial := range []string{"S2", "S@2"} {
		t.Run(serial, func(t *testing.T) {
			withDrive(t, nvmesim.Config{}, func(w *world) {
				w.host.Pull(slotOne)
				w.check(w.host.Plug(slotTwo, nvmesim.Config{Serial: serial, SanitizeBlock: true}))
				pass(20 * time.Minute)
				if d := w.device(slotTwo); d.State != reconcile.StateAvailable {
					w.t.Fatal(d.State)
				}
				w.check(w.host.Mount(slotTwo, "/srv"))
				w.check(w.host.Write(slotTwo, []byte("of the operator"), 8192))
				pass(20 * time.Minute)
				w.agent.end()
				w.host.Leave(slotTwo)
				w.startAgent()
				pass(time.Hour)
				if !w.host.Holds(slotTwo, []byte("of the operator")) {
					w.t.Error("the operator's data is gone")
				}
			})
		})
	}
}

// TestDisabled: a disabled free drive: the operator uses it on the host, or it is in another slot for a while, and enables it
// again.
func TestDisabled(t *testing.T) {
	for name, moved := range map[string]bool{"mounted": false, "moved": true} {
		t.Run(name, func(t *testing.T) {
			withDrive(t, nvmesim.Config{}, func(w *world) {
				id := w.device(slotOne).UUID
				_, err := w.store.SetDeviceStatus(w.t.Context(), id, reconcile.StatusMaintaining)
				w.check(err)
				pass(3 * time.Minute)
				if moved {
					w.move(slotOne, slotTwo)
					w.move(slotTwo, slotOne)
				} else {
					w.check(w.host.Mount(slotOne, "/srv"))
					w.check(w.host.Write(slotOne, []byte("of the operator"), 8192))
					pass(5 * time.Minute)
					w.host.Leave(slotOne)
					pass(5 * time.Minute)
				}
				if w.device(slotOne).UUID != "" {
					_, err = w.store.SetDeviceStatus(w.t.Context(), w.device(slotOne).UUID, reconcile.StatusEnabled)
					w.check(err)
				}
				pass(2 * time.Hour)
				if moved {
					w.want(reconcile.StateAvailable, 0)
					return
				}
				if !w.host.Holds(slotOne, []byte("of the operator")) {
					w.t.Error("the operator's data is gone")
				}
				if d := w.device(slotOne); d.UUID != "" && d.Deployables[0].Offer != "" {
					w.t.Error("on offer with the operator's data")
				}
			})
		})
	}
}
