package nvmecleanup_test

import (
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/reconcile/reconciletest"
)

func TestHostDataIsNeitherErasedNorScheduled(t *testing.T) {
	t.Parallel()
	const data = "the only copy"
	s1 := nvmesim.Config{Serial: "S1", SanitizeBlock: true}
	mount := func(w *world, address string) {
		w.check(w.host.Mount(address, "/srv"))
		w.check(w.host.Write(address, []byte(data), 8192))
	}
	for name, tt := range map[string]struct {
		play func(*world) // starts with a free drive at slotOne and ends with the drive unused
		new  bool         // start without a drive
		at   string       // final address of the data; "" for slotOne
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
			settle(2 * time.Hour)
			w.host.Leave(slotTwo)
		}},
		"mounted while no conductor answers": {play: func(w *world) {
			w.conductor.end()
			mount(w, slotOne)
			settle(10 * time.Minute)
			w.host.Leave(slotOne)
			pass(2 * time.Minute)
			w.startConductor()
		}},
		"mounted while Placement is unreachable": {play: func(w *world) {
			w.away.Store(true)
			mount(w, slotOne)
			settle(10 * time.Minute)
			w.host.Leave(slotOne)
			pass(2 * time.Minute)
			w.away.Store(false)
		}},
		"mounted before the conductor knows that it is clean": {play: func(w *world) {
			w.unbind(w.bind())
			pass(3 * time.Second)
			w.down.Store(true)
			settle(10 * time.Minute)
			mount(w, slotOne)
			settle(10 * time.Minute)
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
			settle(10 * time.Minute)
			w.host.Leave(slotOne)
		}},
		"in a pool that Linux does not name": {play: func(w *world) {
			w.host.Secretive = true
			mount(w, slotOne)
			settle(10 * time.Minute)
			w.host.Leave(slotOne)
		}},
		"with a guest that was started by hand": {play: func(w *world) {
			w.check(w.host.Assign(slotOne, "a guest of virsh"))
			w.check(w.host.Write(slotOne, []byte(data), 8192))
			settle(time.Hour)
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
			settle(time.Hour)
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
						_, _ = w.drives.Discover(w.t.Context()) // on real hardware, discovery runs dozens of times while a whole drive is read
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
				settle(30 * time.Minute)
				at := slotOne
				if tt.at != "" {
					at = tt.at
				}
				if !w.host.Holds(at, []byte(data)) {
					w.t.Errorf("it is gone; status: %+v", w.drives.Drives())
				}
				have, err := w.store.Inventory(w.t.Context(), hostname)
				w.check(err)
				for _, d := range have.Devices {
					if d.State == reconcile.StateAvailable && strings.Contains(d.Deployables[0].Name, at) {
						w.t.Errorf("a guest can have it; status: %+v", w.drives.Drives())
					}
				}
			})
		})
	}
}

func TestMountedFreeDriveWaitsForAdoption(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		w.check(w.host.Mount(slotOne, "/srv"))
		w.check(w.host.Write(slotOne, []byte("of the operator"), 8192))
		pass(3 * time.Minute)
		w.wantNone("mounted on /srv")
		w.host.Leave(slotOne)
		w.agent.end()
		w.startAgent()
		settle(time.Hour)
		w.wantNone("cyborg-agent nvme adopt")
		if !w.host.Holds(slotOne, []byte("of the operator")) {
			w.t.Error("its data is gone")
		}
	})
}

func TestDriveFilledBeforeItsFirstEraseKeepsItsData(t *testing.T) {
	inWorld(t, func(w *world) {
		w.placement = &reconciletest.Placement{}
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S1", SanitizeBlock: true}))
		w.startConductor()
		w.startAgent()
		settle(time.Hour)
		w.check(w.host.Write(slotOne, []byte("the only copy"), 8192))
		_, err := w.placement.CreateProvider("", hostname, "")
		w.check(err)
		settle(10 * time.Minute)
		w.want(reconcile.StateError, 1)
		w.says("it was empty when it was admitted, but now holds")
		if !w.host.Holds(slotOne, []byte("the only copy")) {
			w.t.Error("its data is gone")
		}
	})
}

func TestHostUseIsRememberedForASerialWithAnAtSign(t *testing.T) {
	for _, serial := range []string{"S2", "S@2"} {
		t.Run(serial, func(t *testing.T) {
			withDrive(t, nvmesim.Config{}, func(w *world) {
				w.host.Pull(slotOne)
				w.check(w.host.Plug(slotTwo, nvmesim.Config{Serial: serial, SanitizeBlock: true}))
				settle(20 * time.Minute)
				if d := w.device(slotTwo); d.State != reconcile.StateAvailable {
					w.t.Fatal(d.State)
				}
				w.check(w.host.Mount(slotTwo, "/srv"))
				w.check(w.host.Write(slotTwo, []byte("of the operator"), 8192))
				settle(20 * time.Minute)
				w.agent.end()
				w.host.Leave(slotTwo)
				w.startAgent()
				settle(time.Hour)
				if !w.host.Holds(slotTwo, []byte("of the operator")) {
					w.t.Error("the operator's data is gone")
				}
			})
		})
	}
}

func TestDisabledDriveIsRecheckedWhenEnabled(t *testing.T) {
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
					settle(5 * time.Minute)
					w.host.Leave(slotOne)
					settle(5 * time.Minute)
				}
				if w.device(slotOne).UUID != "" {
					_, err = w.store.SetDeviceStatus(w.t.Context(), w.device(slotOne).UUID, reconcile.StatusEnabled)
					w.check(err)
				}
				settle(2 * time.Hour)
				if moved {
					w.want(reconcile.StateAvailable, 0)
					return
				}
				if !w.host.Holds(slotOne, []byte("of the operator")) {
					w.t.Error("the operator's data is gone")
				}
				if d := w.device(slotOne); d.UUID != "" && d.Deployables[0].Offer != "" {
					w.t.Error("schedulable with the operator's data")
				}
			})
		})
	}
}
