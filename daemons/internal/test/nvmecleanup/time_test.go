package nvmecleanup_test

import (
	"testing"
	"time"
)

// settle lets the services run for d of simulated time. With -short, they run for only three of the agent's periodic
// scans. Use settle when nothing should change after the first few scans. If the duration matters, call [pass] instead.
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
