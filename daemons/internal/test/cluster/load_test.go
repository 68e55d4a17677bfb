//go:build integration && linux

package cluster_test

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"time"
)

const (
	bootInterval  = 500 * time.Millisecond
	guestLifetime = 3 * time.Second
	// recoveryStreak is the number of consecutive boots that must succeed before the service counts as recovered.
	recoveryStreak = 8
)

// attempt is one boot of a guest. ended is zero while it runs.
type attempt struct {
	began, ended time.Time
	err          error
}

// load boots guests at a fixed rate, whether or not earlier calls have returned.
type load struct {
	stop func() // stops booting and waits until all guests are destroyed

	mu       sync.Mutex
	attempts []attempt // in the order in which they began
}

func startLoad(c *compute) *load {
	var running sync.WaitGroup
	stopped := make(chan struct{})
	l := &load{stop: sync.OnceFunc(func() {
		close(stopped)
		running.Wait()
	})}
	c.t.Cleanup(l.stop)

	running.Go(func() {
		for tick := time.Tick(bootInterval); ; {
			select {
			case <-tick:
				running.Go(func() { l.runGuest(c) })
			case <-stopped:
				return
			}
		}
	})

	return l
}

func (l *load) runGuest(c *compute) {
	l.mu.Lock()
	n := len(l.attempts)
	l.attempts = append(l.attempts, attempt{began: time.Now()})
	l.mu.Unlock()

	g := c.newGuest(n)
	err := c.boot(c.t.Context(), g)

	l.mu.Lock()
	l.attempts[n].ended, l.attempts[n].err = time.Now(), err
	l.mu.Unlock()

	if err == nil {
		time.Sleep(guestLifetime)
	}
	c.destroy(c.t.Context(), g)
}

// attemptsBetween returns the attempts that began in the given period.
func (l *load) attemptsBetween(from, to time.Time) []attempt {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(l.attempts), func(a attempt) bool { return a.began.Before(from) || a.began.After(to) })
}

// waitForRecovery waits for a streak of successful boots that begin after the call.
func (l *load) waitForRecovery(t *testing.T) {
	t.Helper()

	from := time.Now()
	eventually(t, func() error {
		streak := 0
		var last error
		for _, a := range l.attemptsBetween(from, time.Now()) {
			switch {
			case a.err != nil:
				streak, last = 0, a.err
			case a.ended.IsZero():
				streak = 0
			default:
				streak++
			}

			if streak == recoveryStreak {
				return nil
			}
		}

		return errors.Join(errors.New("calls do not succeed"), last)
	})
}
