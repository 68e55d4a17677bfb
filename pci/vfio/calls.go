package vfio

import (
	"context"
	"io/fs"
	"sync"
	"time"

	"github.com/go-cyborg/cyborg/internal/pcibind"
)

const (
	// closeStallLimit is how long the kernel may block one step before Close stops waiting for it.
	closeStallLimit   = 30 * time.Second
	closePollInterval = 10 * time.Millisecond
)

// callTracker records what Close waits for: the running calls, and their changes of drivers. A change outlives its call
// if the call's context ends during a slow step.
type callTracker struct {
	running sync.WaitGroup

	mu       sync.Mutex
	isClosed bool
	cancels  map[*context.CancelCauseFunc]bool // of the running calls
	changes  map[*pcibind.Steps]bool
	// advancedAt is when a call last began or a change last ended. Either can let a call start its next change.
	advancedAt time.Time
}

func newCallTracker() *callTracker {
	return &callTracker{cancels: map[*context.CancelCauseFunc]bool{}, changes: map[*pcibind.Steps]bool{}}
}

// beginCall registers a call until end is called. The returned context ends if Close gives up on the call.
func (t *callTracker) beginCall(ctx context.Context) (_ context.Context, end func(), _ error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.isClosed {
		return nil, nil, fs.ErrClosed
	}

	ctx, cancel := context.WithCancelCause(ctx)
	t.cancels[&cancel] = true
	t.advancedAt = time.Now()
	t.running.Add(1)

	return ctx, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.cancels, &cancel)
		cancel(nil)
		t.running.Done()
	}, nil
}

// beginChange registers a change until end is called.
func (t *callTracker) beginChange(steps *pcibind.Steps) (end func()) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.changes[steps] = true
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.changes, steps)
		t.advancedAt = time.Now()
	}
}

// checkOpen returns [fs.ErrClosed] once Close has begun.
func (t *callTracker) checkOpen() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.isClosed {
		return fs.ErrClosed
	}
	return nil
}

// drain refuses new calls and waits for the running ones. It cancels them once all are blocked.
func (t *callTracker) drain() {
	t.mu.Lock()
	t.isClosed = true
	t.mu.Unlock()

	for t.isMakingProgress() {
		time.Sleep(closePollInterval)
	}

	t.mu.Lock()
	for cancel := range t.cancels {
		(*cancel)(fs.ErrClosed)
	}
	t.mu.Unlock()
	t.running.Wait()
}

func (t *callTracker) isMakingProgress() bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	for steps := range t.changes {
		if steps.Elapsed() < closeStallLimit {
			return true
		}
	}

	// A call may be between two changes, or wait for a function that another change has locked.
	return len(t.cancels) > 0 && time.Since(t.advancedAt) < closeStallLimit
}
