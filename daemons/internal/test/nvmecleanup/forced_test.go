package nvmecleanup_test

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/reconcile"
)

// forced makes an erase fail by changing the firmware, and then marks the drive available without an erase.
func (w *world) forced() {
	request := w.bind()
	pass(3 * time.Minute)
	w.check(w.host.Change(slotOne, func(c *nvmesim.Config) { c.Firmware = "2.0" }))
	w.unbind(request)
	settle(10 * time.Minute)
	w.want(reconcile.StateError, 1)
	w.check(w.store.ForceAvailable(w.t.Context(), w.device(slotOne).UUID))
	pass(3 * time.Minute)
	w.check(w.host.Bind(w.t.Context(), slotOne, "nvme")) // a failed erase leaves the drive unbound
	settle(10 * time.Minute)
	w.want(reconcile.StateAvailable, 0)
}

func TestForcedDriveStaysInService(t *testing.T) {
	for name, play := range map[string]func(*world){
		"reboot":         func(w *world) { w.agent.end(); w.host.Reboot(); w.startAgent() },
		"lost folder":    func(w *world) { w.agent.end(); w.check(os.RemoveAll(w.folder)); w.startAgent() },
		"another update": func(w *world) { w.check(w.host.Change(slotOne, func(c *nvmesim.Config) { c.Firmware = "3.0" })) },
		"moved":          func(w *world) { w.move(slotOne, slotTwo) },
		"vfio":           func(w *world) { w.check(w.host.Bind(w.t.Context(), slotOne, "vfio-pci")) },
		"a guest": func(w *world) {
			r := w.bind()
			w.check(w.host.Assign(slotOne, uuid.NewString()))
			pass(3 * time.Minute)
			w.host.Leave(slotOne)
			w.unbind(r)
		},
		"a guest, restart": func(w *world) {
			r := w.bind()
			w.agent.end()
			w.startAgent()
			pass(3 * time.Minute)
			w.unbind(r)
			w.agent.end()
			w.startAgent()
		},
		"vfio and reboot": func(w *world) {
			w.check(w.host.Bind(w.t.Context(), slotOne, "vfio-pci"))
			w.agent.end()
			w.host.Reboot()
			w.check(w.host.Bind(w.t.Context(), slotOne, "vfio-pci"))
			w.startAgent()
		},
	} {
		t.Run(name, func(t *testing.T) {
			withDrive(t, nvmesim.Config{}, func(w *world) {
				w.forced()
				play(w)
				settle(15 * time.Minute)
				w.want(reconcile.StateAvailable, 0)
				settle(2 * time.Hour)
				w.want(reconcile.StateAvailable, 0)
			})
		})
	}
}

func TestForcedDriveAcceptsFirmwareStagedByTheOperator(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		w.forced()
		w.check(w.host.Change(slotOne, func(c *nvmesim.Config) { c.NextFirmware = "3.0" }))
		settle(10 * time.Minute)
		request := w.bind()
		w.check(w.host.Change(slotOne, func(c *nvmesim.Config) { c.NextFirmware, c.Firmware = "", "3.0" }))
		pass(3 * time.Minute)
		w.unbind(request)
		settle(10 * time.Minute)
		w.want(reconcile.StateAvailable, 0)
	})
}

func TestNamespacesAreRestoredAlsoOnAForcedDrive(t *testing.T) {
	for _, forced := range []bool{false, true} {
		t.Run(fmt.Sprint(forced), func(t *testing.T) {
			withDrive(t, nvmesim.Config{Manage: true}, func(w *world) {
				if forced {
					w.forced()
				}
				layout := func() string {
					tr, err := w.host.Open(slotOne, false)
					if err != nil {
						w.t.Fatal(err)
					}
					defer tr.Close()
					e, err := nvme.Explain(w.t.Context(), tr, w.host, nvme.Options{Address: slotOne, Serial: "S1"})
					w.check(err)
					return fmt.Sprint(e.Namespaces)
				}
				before := layout()
				request := w.bind()
				pass(3 * time.Minute)
				w.check(w.host.Change(slotOne, func(c *nvmesim.Config) { c.Namespaces, c.NamespaceSize, c.Free = 1, 256<<10, 768<<10 }))
				w.unbind(request)
				settle(10 * time.Minute)
				w.want(reconcile.StateAvailable, 0)
				if after := layout(); after != before {
					w.t.Errorf("the next guest gets %s, was %s", after, before)
				}
			})
		})
	}
}

func TestFirmwareStagedByAGuestFailsTheErase(t *testing.T) {
	for _, forced := range []bool{false, true} {
		t.Run(fmt.Sprint(forced), func(t *testing.T) {
			withDrive(t, nvmesim.Config{}, func(w *world) {
				if forced {
					w.forced()
				}
				request := w.bind()
				pass(3 * time.Minute)
				w.check(w.host.Change(slotOne, func(c *nvmesim.Config) { c.NextFirmware = "evil" }))
				w.unbind(request)
				settle(10 * time.Minute)
				w.want(reconcile.StateError, 1)
			})
		})
	}
}

func TestDriveForcedWhileInAnotherSlotLeaksNoData(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		first := w.bind()
		pass(2 * time.Minute)
		w.agent.end()
		w.unbind(first)
		w.move(slotOne, slotTwo)
		pass(65 * time.Minute)
		old := w.device(slotOne)
		if old.State != reconcile.StateError {
			w.t.Fatalf("old row %q", old.State)
		}
		_, err := w.store.SetDeviceStatus(w.t.Context(), old.UUID, reconcile.StatusMaintaining)
		w.check(err)
		w.check(w.store.ForceAvailable(w.t.Context(), old.UUID))
		settle(10 * time.Minute)
		w.t.Logf("old row after force: %q", w.device(slotOne).State)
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
		w.move(slotTwo, slotOne)
		_, err = w.store.SetDeviceStatus(w.t.Context(), old.UUID, reconcile.StatusEnabled)
		w.check(err)
		settle(time.Hour)
		if _, state := w.bindOn(hostname, slotOne); state == arq.Bound && w.host.Holds(slotOne, secret) {
			w.t.Error("the next guest can read what the last one wrote")
		}
	})
}

func TestForcingAReplacedDriveKeepsTheNewDrivesData(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		request := w.bind()
		pass(2 * time.Minute)
		w.check(w.host.Change(slotOne, func(c *nvmesim.Config) { c.Firmware = "2.0" }))
		w.unbind(request)
		settle(5 * time.Minute)
		w.want(reconcile.StateError, 1)
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S2", SanitizeBlock: true, Steps: 3}))
		pass(3 * time.Minute)
		w.check(w.store.ForceAvailable(w.t.Context(), w.device(slotOne).UUID))
		settle(10 * time.Minute)
		w.want(reconcile.StateAvailable, 0)
		w.check(w.host.Plug(slotTwo, nvmesim.Config{Serial: "S1", Firmware: "2.0", SanitizeBlock: true, Steps: 3}))
		w.check(w.host.Mount(slotTwo, "/srv"))
		settle(10 * time.Minute)
		w.check(w.host.Change(slotOne, func(c *nvmesim.Config) { c.Fail = true }))
		request = w.bind()
		pass(2 * time.Minute)
		w.unbind(request)
		settle(10 * time.Minute)
		w.want(reconcile.StateError, 1)
		w.host.Pull(slotTwo)
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S1", Firmware: "2.0", SanitizeBlock: true, Steps: 3}))
		w.check(w.host.Write(slotOne, []byte("of the operator"), 8192))
		settle(10 * time.Minute)
		w.says("another drive is at the address")
		w.check(w.store.ForceAvailable(w.t.Context(), w.device(slotOne).UUID))
		settle(time.Hour)
		if !w.host.Holds(slotOne, []byte("of the operator")) {
			w.t.Error("the operator's data is gone")
		}
	})
}

func TestForcedDriveBoundBeforeTheNextPassStaysInService(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		request := w.bind()
		pass(3 * time.Minute)
		w.check(w.host.Change(slotOne, func(c *nvmesim.Config) { c.Firmware = "2.0" }))
		w.unbind(request)
		settle(time.Hour)
		pass(20 * time.Second)
		w.want(reconcile.StateError, 1)
		w.check(w.store.ForceAvailable(w.t.Context(), w.device(slotOne).UUID))
		_, err := w.db.Exec("UPDATE deployables SET rp_uuid = ?", reconcile.ProviderUUID(hostname+"_"+slotOne))
		w.check(err)
		request = w.bind()
		w.check(w.host.Assign(slotOne, uuid.NewString()))
		settle(10 * time.Minute)
		w.host.Leave(slotOne)
		w.unbind(request)
		settle(10 * time.Minute)
		w.want(reconcile.StateAvailable, 0)
	})
}
