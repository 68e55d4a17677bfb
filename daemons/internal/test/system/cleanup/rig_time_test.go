package cleanup_test

import (
	"testing"
	"time"
)

// pass lets simulated time pass, plus one nanosecond so that a poll that is due at the same instant finishes first.
// The seeded runs call [time.Sleep] instead, because they want their next action to race with a poll.
func pass(d time.Duration) { time.Sleep(d + time.Nanosecond) }

// settle lets the services run for d of simulated time. With -short, it returns after a minute in which no service has
// logged anything, or after three minutes. Each minute includes one of the agent's periodic scans. If the duration
// matters, call [pass] or [world.idle] instead.
func (w *world) settle(d time.Duration) {
	if !testing.Short() {
		pass(d)
		return
	}

	for range min(d/time.Minute, 3) {
		before := w.Log.String()
		if pass(time.Minute); w.Log.String() == before {
			return
		}
	}
}

// idle lets a long time pass, so that a time limit expires. With -short, the agent reports less often meanwhile.
func (w *world) idle(d time.Duration) {
	if testing.Short() {
		w.idleUntil.Store(time.Now().Add(d).Unix())
	}
	pass(d)
}

// delayNextReport runs after each report. Its pause is too short for the host to become stale, and the last minutes of
// [world.idle] have none.
func (w *world) delayNextReport(err error) {
	if err == nil && w.afterReport != nil {
		w.afterReport()
	}

	const pause = 4 * time.Minute
	if time.Until(time.Unix(w.idleUntil.Load(), 0)) > pause+2*time.Minute {
		time.Sleep(pause)
	}
}

// abridge returns the number of repetitions for this run.
func abridge(full, short int) int {
	if testing.Short() {
		return short
	}
	return full
}
