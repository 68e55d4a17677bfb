package pcibind

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/go-cyborg/cyborg/internal/statedir"
)

// ErrBlocked means that the kernel has not finished changing the driver of a function.
var ErrBlocked = errors.New("the kernel has not finished changing its driver")

// Advice gives the likely cause of [ErrBlocked], and the remedy.
const Advice = "a process probably has the device open, such as a guest, nvidia-persistenced or a monitoring daemon; stop it, or reboot"

const (
	// StallLimit is the time after which a step counts as blocked. Healthy steps usually take milliseconds.
	StallLimit   = time.Second
	pollInterval = 10 * time.Millisecond
)

// Change is one operation on the drivers of some functions.
//
// An unbind waits, uninterruptibly, until the device's last user has closed it. Meanwhile the function shows no driver,
// and the kernel holds its device lock, so that even reads of driver_override and sriov_numvfs block. A Change therefore
// runs in its own goroutine, which the caller can leave behind.
//
// The goroutine holds a flock on each function's directory. Other Changes, in any process, wait for that lock instead of
// entering the kernel. The lock outlives a killed process for as long as its thread is blocked.
type Change struct {
	Functions []Function
	// Waiting, if set, is called while another Change has one of the functions. An error ends the wait.
	Waiting func() error
	// Late, if set, receives the result of work that Run has left behind.
	Late func(error)
}

// Run locks the functions and calls work, which must wrap each call that can block in [Steps.Do].
//
// Once ctx has ended, Run waits neither for the lock nor for a blocked step. Its error then matches [ErrBlocked] and the
// context's error. If work is left behind, it is inside a step, so it sees the ended context afterwards.
func (c Change) Run(ctx context.Context, work func(*Steps) error) error {
	locks, err := c.awaitLocks(ctx)
	if err != nil {
		return err
	}

	steps := &Steps{}
	result := make(chan error, 1)
	go func() {
		defer close(result)

		err := func() error {
			defer unlockAll(locks)
			return work(steps)
		}()

		if steps.wasAbandoned() && c.Late != nil {
			c.Late(err)
		}

		result <- err
	}()

	return steps.await(ctx, result)
}

func (c Change) awaitLocks(ctx context.Context) ([]io.Closer, error) {
	for {
		locks, busy, err := c.tryLocks()
		if !errors.Is(err, statedir.ErrLocked) {
			return locks, err
		}

		if c.Waiting != nil {
			if err := c.Waiting(); err != nil {
				return nil, err
			}
		}

		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("%w: %w", ctx.Err(), newBlockedError(busy))
		case <-time.After(pollInterval):
		}
	}
}

// tryLocks locks all functions or none. It also returns the address at which it failed.
func (c Change) tryLocks() (locks []io.Closer, failed string, _ error) {
	var done []string
	for _, f := range c.Functions {
		if slices.Contains(done, f.Address) {
			continue
		}

		done = append(done, f.Address)

		switch lock, err := lockExclusive(f.Path("")); {
		case errors.Is(err, fs.ErrNotExist): // a removed function cannot block
		case err != nil:
			unlockAll(locks)
			return nil, f.Address, fmt.Errorf("lock %s: %w", f.Address, err)
		default:
			locks = append(locks, lock)
		}
	}

	return locks, "", nil
}

func unlockAll(locks []io.Closer) {
	for _, lock := range locks {
		_ = lock.Close() // nothing was written
	}
}

// CheckSettled returns an error that matches [ErrBlocked] if a [Change] still has the function after the given wait.
func (f Function) CheckSettled(wait time.Duration) error {
	deadline := time.Now().Add(wait)
	for isLocked(f.Path("")) {
		if !time.Now().Before(deadline) {
			return newBlockedError(f.Address)
		}
		time.Sleep(pollInterval)
	}

	return nil
}

func newBlockedError(address string) error {
	return fmt.Errorf("%s: %w; %s", address, ErrBlocked, Advice)
}

// Steps tracks the call of a [Change] that is in the kernel.
type Steps struct {
	mu          sync.Mutex
	address     string // the function of the running step; "" between steps
	started     time.Time
	isAbandoned bool
}

// Do runs a call that can block on the function at address. Calls must not be nested.
func (s *Steps) Do(address string, call func() error) error {
	s.setRunning(address)
	defer s.setRunning("")
	return call()
}

// Elapsed returns how long the running step has taken so far. It returns 0 between steps.
func (s *Steps) Elapsed() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.address == "" {
		return 0
	}
	return time.Since(s.started)
}

func (s *Steps) setRunning(address string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.address = address
	s.started = time.Now()
}

func (s *Steps) await(ctx context.Context, result <-chan error) error {
	ended := ctx.Done()
	var poll <-chan time.Time
	for {
		select {
		case err, hasReturned := <-result:
			if !hasReturned {
				runtime.Goexit() // as work did, for example in a test's Fatal
			}
			return err
		case <-ended:
			ended = nil
		case <-poll:
		}

		if address := s.abandonIfStalled(); address != "" {
			return fmt.Errorf("%w: %w", ctx.Err(), newBlockedError(address))
		}

		poll = time.After(pollInterval)
	}
}

// abandonIfStalled returns the address of the blocked step, or "".
func (s *Steps) abandonIfStalled() string {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.address == "" || time.Since(s.started) < StallLimit {
		return ""
	}

	s.isAbandoned = true
	return s.address
}

func (s *Steps) wasAbandoned() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.isAbandoned
}
