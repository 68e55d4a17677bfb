package agent

import (
	"context"
	"errors"
	"sync"
	"time"
)

// Times after which a driver call counts as hung.
const (
	discoverLimit = time.Minute
	mdevLimit     = 30 * time.Second
	programLimit  = 11 * time.Minute // vendor tools are killed after ten
)

var errHung = errors.New("a driver call has not returned")

// lockTable holds one lock for each key. Waiting for an overdue holder fails, so that calls do not pile up behind a hung
// card. The zero value is ready to use.
type lockTable[K comparable] struct {
	mu    sync.Mutex
	holds map[K]*hold // the latest hold of each key
}

type hold struct {
	deadline time.Time
	ended    time.Time // zero until done is closed
	done     chan struct{}
}

// lock takes the lock of key for a call that should end within limit.
func (t *lockTable[K]) lock(ctx context.Context, key K, limit time.Duration) (unlock func(), err error) {
	for {
		h, isOwn := t.tryLock(key, limit)
		if isOwn {
			return func() {
				t.mu.Lock()
				defer t.mu.Unlock()
				h.ended = time.Now()
				close(h.done)
			}, nil
		}
		select {
		case <-h.done:
		case <-time.After(time.Until(h.deadline)):
			return nil, errHung
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// run calls do with the lock of key held.
func (t *lockTable[K]) run(ctx context.Context, key K, limit time.Duration, do func() error) error {
	unlock, err := t.lock(ctx, key, limit)
	if err != nil {
		return err
	}
	defer unlock()
	return do()
}

func (t *lockTable[K]) tryLock(key K, limit time.Duration) (_ *hold, isOwn bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if h := t.holds[key]; h != nil && h.ended.IsZero() {
		return h, false
	}
	if t.holds == nil {
		t.holds = map[K]*hold{}
	}
	t.holds[key] = &hold{deadline: time.Now().Add(limit), done: make(chan struct{})}
	return t.holds[key], true
}

// heldSince returns the keys that were locked at any time after start. The value is errHung for an overdue holder, or nil.
func (t *lockTable[K]) heldSince(start time.Time) map[K]error {
	t.mu.Lock()
	defer t.mu.Unlock()
	held := map[K]error{}
	for key, h := range t.holds {
		switch {
		case h.ended.IsZero() && !time.Now().Before(h.deadline):
			held[key] = errHung
		case h.ended.IsZero(), h.ended.After(start):
			held[key] = nil
		}
	}
	return held
}

// callWithin returns the result of call, or errHung after limit. A call that is stuck in the kernel cannot be canceled.
// It must hold a lock, so that it is not started again.
func callWithin[T any](limit time.Duration, call func() (T, error)) (none T, _ error) {
	var value T
	done := make(chan error, 1)
	go func() {
		var err error
		value, err = call()
		done <- err
	}()
	select {
	case err := <-done:
		return value, err
	case <-time.After(limit):
		return none, errHung
	}
}
