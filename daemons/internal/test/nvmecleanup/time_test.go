package nvmecleanup_test

import (
	"testing"
	"time"
)

// settle lets the services run for d of simulated time, or for three passes with -short. Use it where nothing is expected
// to change after the first passes, and pass where the duration matters.
func settle(d time.Duration) {
	if testing.Short() {
		d = min(d, 3*time.Minute)
	}
	pass(d)
}

// skipIfSlow skips a long test under -race -short, where SQLite is many times slower.
func skipIfSlow(t *testing.T) {
	t.Helper()
	if raced && testing.Short() {
		t.Skip("too slow for -race -short")
	}
}
