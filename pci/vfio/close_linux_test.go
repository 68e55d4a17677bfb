package vfio_test

import (
	"context"
	"errors"
	"io/fs"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-cyborg/cyborg/pci/vfio"
)

// start runs a call in the background, and returns once the call waits.
func (r blockingRig) start(call func(context.Context) error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- call(r.Context()) }()
	synctest.Wait()
	return result
}

func (r blockingRig) wantCloseToTake(want time.Duration) {
	r.Helper()
	started := time.Now()
	r.must(r.Close())
	if took := time.Since(started).Round(time.Second); took != want {
		r.Errorf("Close took %s, want %s", took, want)
	}
}

func TestCloseWaitsForAHealthyBind(t *testing.T) {
	withBlockingRig(t, func(r blockingRig) {
		r.kernel.unbindTime = 5 * time.Second
		result := r.start(r.bindFirst)
		r.wantCloseToTake(5 * time.Second)
		r.must(<-result)
		r.reopen()
		r.want("vfio-pci/vfio-pci nouveau/", "a")
	})
}

func TestCloseWaitsForEveryGroupOfASlowRestore(t *testing.T) {
	withBlockingRig(t, func(r blockingRig) {
		r.must(r.bindFirst(r.Context()))
		r.must(r.bind("a", selectAddress(secondGPU)))
		r.kernel.unbindTime = 29 * time.Second
		result := r.start(r.restoreFirst)
		r.wantCloseToTake(58 * time.Second)
		r.must(<-result)
		r.want("nouveau/ nouveau/", "")
	})
}

func TestCloseWaitsForQueuedCallsAndRefusesNewOnes(t *testing.T) {
	withBlockingRig(t, func(r blockingRig) {
		r.kernel.unbindTime = 29 * time.Second
		bound := r.start(r.bindFirst)
		restored := r.start(r.restoreFirst)
		closed := r.start(func(context.Context) error { return r.Close() })
		if err := r.bind("b", selectAddress(secondGPU)); !errors.Is(err, fs.ErrClosed) {
			r.Errorf("a Bind during Close returned %v, want ErrClosed", err)
		}

		r.must(errors.Join(<-bound, <-restored, <-closed))
		r.want("nouveau/ nouveau/", "")
	})
}

func TestCloseWaitsForARestoreThatOutlastsItsContext(t *testing.T) {
	withBlockingRig(t, func(r blockingRig) {
		r.must(r.bindFirst(r.Context()))
		r.kernel.unbindTime = 8 * time.Second
		r.wantBlocked(r.restoreFirst)
		r.wantCloseToTake(3 * time.Second)
		r.want("nouveau/ nouveau/", "")
	})
}

func TestCloseEndsCallsThatAreBlockedForThirtySeconds(t *testing.T) {
	withBlockingRig(t, func(r blockingRig) {
		r.kernel.isArmed.Store(true)
		blocked := r.start(r.bindFirst)
		queued := r.start(r.restoreFirst)
		time.Sleep(10 * time.Second)
		r.wantCloseToTake(20 * time.Second)

		for _, err := range []error{<-blocked, <-queued} {
			if !errors.Is(err, fs.ErrClosed) || !errors.Is(err, vfio.ErrBlocked) {
				r.Errorf("got %v, want ErrClosed and ErrBlocked", err)
			}
		}

		r.reopen()
		r.wantCloseToTake(0) // the recovery in the background has not begun

		r.endWrite()
		r.reopen()
		r.want("nouveau/ nouveau/", "")
	})
}
