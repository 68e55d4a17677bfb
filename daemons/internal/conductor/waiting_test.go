package conductor_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
)

// More binds wait than the database has connections, and a concurrent report still completes.
func TestWaitingBindsHoldNoConnection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testWaitingBinds)
}

func testWaitingBinds(t *testing.T) {
	const binds = 30
	w := newWorld(t)
	infos := make([]string, binds)
	for i := range infos {
		infos[i] = fmt.Sprintf(`{"asked_type": "nvidia-223", "bus": "25", "device": "00", "domain": "0000", "function": "4", "vgpu_mark": "nvidia-223_%d"}`, i)
	}
	all := []*cyborg.DriverDevice{reported("4", "MDEV", infos...)}
	if err := w.conductor.ReportData(t.Context(), hostname, all); err != nil {
		t.Fatal(err)
	}
	var waiting atomic.Int32
	arrived, answer := make(chan struct{}), make(chan struct{})
	w.agents.during = func() {
		if waiting.Add(1) == binds {
			close(arrived)
		}
		<-answer
	}
	p := w.profile(t)
	requests := make([]string, binds)
	var wg sync.WaitGroup
	for i := range requests {
		requests[i] = w.request(t, p, "mine")
		wg.Go(func() {
			if err := w.bindAll(t, requests[i:i+1], "4"); err != nil {
				t.Error(err)
			}
		})
	}
	select {
	case <-arrived:
		if err := w.conductor.ReportData(t.Context(), hostname, all); err != nil {
			t.Errorf("report while binds wait: %v", err)
		}
	case <-time.After(30 * time.Second):
		t.Errorf("%d binds wait for the agent", waiting.Load())
	}
	close(answer)
	wg.Wait()
	for i, state := range w.states(t, requests) {
		if state != arq.Bound {
			t.Errorf("request %d is %s", i, state)
		}
	}
}
