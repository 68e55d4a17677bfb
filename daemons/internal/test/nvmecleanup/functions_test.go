package nvmecleanup_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/reconcile"
)

const card = "0000:01:00."

// functions replaces the drive with one that has four PCI functions. The returned counter counts subsequent erases by
// PCI address.
func (w *world) functions() (erases *counter) {
	erases = &counter{}
	w.host.Pull(slotOne)
	for i := range 4 {
		at := fmt.Sprint(card, i)
		w.check(w.host.Plug(at, nvmesim.Config{Serial: "S9", SanitizeBlock: true, Steps: 3, Interrupt: func(c string) error {
			if c == "before admin 0x84" {
				erases.add(at)
			}
			return nil
		}}))
	}
	settle(20 * time.Minute)
	for i := range 4 {
		if d := w.device(fmt.Sprint(card, i)); d.State != reconcile.StateAvailable {
			w.t.Fatalf("%d is %q", i, d.State)
		}
	}
	erases.reset()
	return erases
}

func TestControllersOfOneDriveAreErasedInTurn(t *testing.T) {
	inWorld(t, func(w *world) {
		var order []string
		for _, address := range []string{slotOne, "0000:01:00.1"} {
			w.check(w.host.Plug(address, nvmesim.Config{Serial: "S1", SanitizeBlock: true, Steps: 4, Interrupt: func(command string) error {
				switch command {
				case "before admin 0x84":
					order = append(order, "begin "+address)
				case "reset":
					order = append(order, "end "+address)
				}
				return nil
			}}))
		}
		w.startConductor()
		w.startAgent()
		settle(5 * time.Minute)
		w.agent.end()
		if len(order) != 4 || order[0][6:] != order[1][4:] || order[2][6:] != order[3][4:] {
			w.t.Errorf("not one after the other: %q", order)
		}
	})
}

func TestAllocatingOneControllerKeepsTheOtherInService(t *testing.T) {
	for _, pending := range []bool{false, true} {
		t.Run(fmt.Sprint(pending), func(t *testing.T) {
			withDrive(t, nvmesim.Config{}, func(w *world) {
				w.check(w.host.Plug(slotTwo, nvmesim.Config{Serial: "S1", SanitizeBlock: true}))
				settle(20 * time.Minute)
				w.agent.end()
				w.host.Reboot()
				w.startAgent()
				settle(10 * time.Minute)
				_, state := w.bindOn(hostname, slotOne)
				if state != arq.Bound {
					w.t.Fatal(state)
				}
				w.check(w.host.Assign(slotOne, uuid.NewString()))
				pass(3 * time.Minute)
				two := ""
				if pending {
					two, _ = w.bindOn(hostname, slotTwo)
				}
				w.agent.end()
				w.startAgent()
				pass(3 * time.Minute)
				if pending {
					w.unbind(two)
				}
				settle(2 * time.Hour)
				if d := w.device(slotTwo); d.State != reconcile.StateAvailable || d.Deployables[0].Offer == "" {
					w.t.Errorf("the other port is %q", d.State)
				}
			})
		})
	}
}

func TestMountingOneFunctionKeepsTheOthersSchedulable(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		erases := w.functions()
		w.check(w.host.Mount(card+"0", "/srv"))
		for range 12 {
			settle(5 * time.Minute)
			for i := 1; i < 4; i++ {
				if d := w.device(fmt.Sprint(card, i)); d.State != reconcile.StateAvailable || d.Deployables[0].Offer == "" {
					w.t.Errorf("function %d is %q", i, d.State)
				}
			}
		}
		if len(erases.all()) > 0 {
			w.t.Errorf("erased again: %v", erases.all())
		}
	})
}

func TestReleasingOneFunctionErasesOnlyThatFunction(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		erases := w.functions()
		request, state := w.bindOn(hostname, card+"1")
		if state != arq.Bound {
			w.t.Fatal(state)
		}
		w.check(w.host.Assign(card+"1", uuid.NewString()))
		pass(3 * time.Minute)
		other, state := w.bindOn(hostname, card+"2")
		if state != arq.Bound {
			w.t.Fatal(state)
		}
		w.check(w.host.Assign(card+"2", uuid.NewString()))
		w.check(w.host.Write(card+"2", []byte("of the second guest"), 4096))
		w.host.Leave(card + "1")
		w.check(w.host.Mount(card+"1", "a volume of the guest"))
		w.unbind(request)
		pass(3 * time.Minute)
		for _, i := range []string{"0", "3"} {
			if d := w.device(card + i); d.State != reconcile.StateAvailable {
				w.t.Errorf("function %s is %q", i, d.State)
			}
		}
		w.host.Leave(card + "1")
		settle(20 * time.Minute)
		for _, i := range []string{"0", "1", "3"} {
			if d := w.device(card + i); d.State != reconcile.StateAvailable {
				w.t.Errorf("later: function %s is %q", i, d.State)
			}
		}
		if erases.get(card+"0")+erases.get(card+"3") > 0 || erases.get(card+"1") != 1 {
			w.t.Errorf("erased: %v", erases.all())
		}
		if !w.host.Holds(card+"2", []byte("of the second guest")) {
			w.t.Error("data is gone")
		}
		w.host.Leave(card + "2")
		w.unbind(other)
		settle(10 * time.Minute)
		if d := w.device(card + "2"); d.State != reconcile.StateAvailable {
			w.t.Errorf("at the end: %q", d.State)
		}
	})
}

func TestFunctionsThatAppearLateKeepTheirState(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		w.functions()
		zero, state := w.bindOn(hostname, card+"0")
		if state != arq.Bound {
			w.t.Fatal(state)
		}
		if _, state = w.bindOn(hostname, card+"1"); state != arq.Bound {
			w.t.Fatal(state)
		}
		pass(2 * time.Minute)
		w.agent.end()
		w.unbind(zero)
		w.host.Reboot()
		w.host.Pull(card + "1")
		w.startAgent()
		pass(time.Minute)
		w.check(w.host.Plug(card+"1", nvmesim.Config{Serial: "S9", SanitizeBlock: true}))
		settle(20 * time.Minute)
		for i, want := range []reconcile.DeviceState{reconcile.StateAvailable, reconcile.StateAllocated, reconcile.StateAvailable, reconcile.StateAvailable} {
			if d := w.device(fmt.Sprint(card, i)); d.State != want {
				w.t.Errorf("function %d is %q, want %q", i, d.State, want)
			}
		}
	})
}

func TestRestartErasesOnlyTheReleasedFunction(t *testing.T) {
	for _, reboot := range []bool{false, true} {
		t.Run(fmt.Sprint(reboot), func(t *testing.T) {
			withDrive(t, nvmesim.Config{}, func(w *world) {
				erases := w.functions()
				one, _ := w.bindOn(hostname, card+"1")
				_, state := w.bindOn(hostname, card+"2")
				if state != arq.Bound {
					w.t.Fatal(state)
				}
				w.check(w.host.Assign(card+"2", uuid.NewString()))
				w.check(w.host.Write(card+"2", []byte("of the second guest"), 4096))
				pass(2 * time.Minute)
				w.unbind(one)
				pass(200 * time.Millisecond)
				w.agent.end()
				w.host.Die()
				if reboot {
					w.host.Reboot()
				}
				w.startAgent()
				settle(20 * time.Minute)
				for i, want := range []reconcile.DeviceState{reconcile.StateAvailable, reconcile.StateAvailable, reconcile.StateAllocated, reconcile.StateAvailable} {
					if d := w.device(fmt.Sprint(card, i)); d.State != want {
						w.t.Errorf("function %d is %q, want %q", i, d.State, want)
					}
				}
				if !w.host.Holds(card+"2", []byte("of the second guest")) {
					w.t.Error("data is gone")
				}
				if erases.get(card+"0")+erases.get(card+"2")+erases.get(card+"3") > 0 {
					w.t.Errorf("erased: %v", erases.all())
				}
			})
		})
	}
}
