package nvmecleanup_test

import (
	"testing"
	"time"
)

// settle lets the services run for d of simulated time, or for only three agent passes with -short. Use it when nothing
// should change after the first few passes. If the duration matters, call the pass function instead.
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
