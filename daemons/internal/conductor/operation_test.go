package conductor_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/reconcile"
)

// newCard returns a test world with a one-handle FPGA and three requests that need programming. Each programming call
// signals the channel "begun", then blocks until the channel "release" is closed.
func newCard(t *testing.T) (w *world, requests []string, begun chan struct{}, release chan struct{}) {
	t.Helper()
	w, requests = newFPGA(t, nil)
	if err := w.conductor.ReportData(t.Context(), hostname, []*cyborg.DriverDevice{reported("4", "PCI", address("0"))}); err != nil {
		t.Fatal(err)
	}
	begun, release = make(chan struct{}, 10), make(chan struct{})
	w.agents.programs = func(ctx context.Context) (bool, error) {
		begun <- struct{}{}
		select {
		case <-release:
			return true, nil
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
	return w, requests, begun, release
}

func (w *world) card(t *testing.T) reconcile.Deployable {
	t.Helper()
	have, err := w.store.Inventory(t.Context(), hostname)
	if err != nil {
		t.Fatal(err)
	}
	return have.Devices[0].Deployables[0]
}

// The delete succeeds at once and the next request does not get the card. After programming, the card is free and its
// image is recorded.
func TestDeleteDuringProgrammingKeepsCardHeld(t *testing.T) {
	t.Parallel()
	w, requests, begun, release := newCard(t)
	if err := w.bindAll(t, requests[:1], "4"); err != nil {
		t.Fatal(err)
	}
	<-begun
	if err := w.conductor.ARQDeleteByUUID(as(t, true, ""), requests[:1]); err != nil {
		t.Fatal(err)
	}
	var none *arq.NotFoundError
	if err := w.bindAll(t, requests[1:2], "4"); !errors.As(err, &none) || none.Resource != "AttachHandle" {
		t.Errorf("the second request is %s, %v", w.state(t, requests[1]), err)
	}
	if h := w.card(t).Handles[0]; h.Step != string(arq.StepProgram) || len(h.ARQs) > 0 {
		t.Errorf("handle: %+v", h)
	}
	close(release)
	w.stop()
	if p := w.card(t); p.Handles[0].Held() || p.BitstreamID == nil || *p.BitstreamID != bitstream {
		t.Errorf("the card in the end: %+v", p)
	}
	w.serve(t)
	if err := w.bindAll(t, requests[2:], "4"); err != nil || w.state(t, requests[2]) != arq.Bound {
		t.Errorf("the card carries what the third request wants, which is %s: %v", w.state(t, requests[2]), err)
	}
}

// The bind times out and keeps its handle. The late reply ends the operation, and the card becomes free when the
// request is unbound.
func TestOperationOutlivesTimedOutBind(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSimulation(t, 4)
		c := s.conductors[0]
		made, err := c.store.CreateARQs(t.Context(), []arq.New{{ProfileID: s.profiles[1]}})
		if err != nil {
			t.Fatal(err)
		}
		s.bind(t, c, made[0].UUID)
		look := func() (arq.Request, reconcile.Deployable) {
			t.Helper()
			q, err := c.store.Request(t.Context(), made[0].UUID)
			if err != nil {
				t.Fatal(err)
			}
			d, _, err := c.store.Device(t.Context(), q.Device.UUID)
			if err != nil {
				t.Fatal(err)
			}
			return q, d.Deployables[0]
		}
		time.Sleep(2 * time.Minute)
		if q, p := look(); q.State != arq.BindFailed || p.Handles[0].Step == "" || len(p.Handles[0].ARQs) != 1 || p.BitstreamID != nil {
			t.Errorf("when the time of the bind is over: %s, %+v", q.State, p)
		}
		time.Sleep(writeTime)
		if q, p := look(); q.State != arq.BindFailed || p.Handles[0].Step != "" || len(p.Handles[0].ARQs) != 1 || *p.BitstreamID != crashImage {
			t.Errorf("after the answer: %s, %+v", q.State, p)
		}
		if _, err := c.store.Release(t.Context(), made[0].UUID, arq.LeaveUnbind); err != nil {
			t.Error(err)
		}
		s.calm(t)
	})
}

// Two requests for one card need the same image, which is loaded once.
func TestSecondProgrammingWaits(t *testing.T) {
	t.Parallel()
	for name, images := range map[string]int32{"the card carries it then": 1, "the first one failed": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, requests := newFPGA(t, nil)
			var calls, writing atomic.Int32
			w.agents.programs = func(context.Context) (bool, error) {
				if writing.Add(1) > 1 {
					t.Error("two write one card")
				}
				defer writing.Add(-1)
				return calls.Add(1) == images, nil
			}
			if err := w.bindAll(t, requests[:2], "4", "4"); err != nil {
				t.Fatal(err)
			}
			w.stop()
			bound := 0
			for _, state := range w.states(t, requests[:2]) {
				if state == arq.Bound {
					bound++
				}
			}
			if want := int(3 - images); calls.Load() != images || bound != want {
				t.Errorf("%d programmings and %d bound requests, want %d and %d", calls.Load(), bound, images, want)
			}
		})
	}
}

// The next conductor's sweep fails the bind. The card stays held until an operator releases the programming operation.
// Neither an unbind nor later sweeps free the card.
func TestCrashDuringProgrammingNeedsOperator(t *testing.T) {
	t.Parallel()
	s := newSweeper(t, time.Hour, fpgaDevice(0))
	made, err := s.store.CreateARQs(t.Context(), []arq.New{{ProfileID: s.profile(t).ID.Value()}})
	if err != nil {
		t.Fatal(err)
	}
	bind := arq.Bind{
		UUID: made[0].UUID, Hostname: hostname, DeviceRPUUID: reconcile.ProviderUUID(crashName(0)), InstanceUUID: instance,
		Program: arq.Program{BitstreamID: bitstream},
	}
	q, err := s.store.Begin(t.Context(), bind)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.store.StartProgramming(t.Context(), q); err != nil {
		t.Fatal(err)
	}
	s.expire(t)
	s.sweep(t)
	if got := s.world.state(t, q.UUID); got != arq.BindFailed {
		t.Errorf("the request is %s", got)
	}
	if err := s.conductor.ARQApplyPatch(as(t, true, ""), patches([]string{q.UUID}, cyborgrpc.OpRemove), nil); err != nil {
		t.Error(err)
	}
	s.sweep(t)
	var none *arq.NotFoundError
	if _, err := s.store.Begin(t.Context(), bind); !errors.As(err, &none) {
		t.Errorf("the next bind: %v", err)
	}
	if _, err := s.store.ReleaseStep(t.Context(), q.Handle.UUID, false); err != nil {
		t.Error(err)
	}
	if _, err := s.store.Release(t.Context(), q.UUID, arq.LeaveUnbind); err != nil {
		t.Error(err)
	}
	if next, err := s.store.Begin(t.Context(), bind); err != nil || next.State != arq.BindStarted {
		t.Errorf("after the operator: %s, %v", next.State, err)
	}
}
