package pool_test

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-cyborg/cyborg/daemons/agent/nvmedriver/simhost"
	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/nvme/pool"
	"github.com/go-cyborg/cyborg/pci"
)

const (
	slot1, slot2 = "0000:01:00.0", "0000:02:00.0"
	secret       = "the only copy"
)

// rig is a pool on a simulated host, in simulated time. Drive S1 is plugged in at slot1.
type rig struct {
	*testing.T
	*pool.Pool
	host *simhost.Host
	cfg  pool.Config

	mu      sync.Mutex
	records []pool.Record
}

func withRig(t *testing.T, drive nvmesim.Config, test func(*rig)) {
	t.Helper()
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t, host: &simhost.Host{}}
		r.cfg = pool.Config{
			Dir:     t.TempDir(),
			Scanner: r.host,
			Machine: r.host,
			OnRecord: func(record pool.Record) {
				r.mu.Lock()
				defer r.mu.Unlock()
				r.records = append(r.records, record)
			},
		}

		r.setRules("{}")
		drive.Serial, drive.SanitizeBlock = "S1", !drive.Zoned
		must(t, r.host.Plug(slot1, drive))
		defer r.stop()

		test(r)
		if violations := r.host.Wrong(); len(violations) > 0 {
			t.Errorf("the simulated host saw violations, want none: %v", violations)
		}
	})
}

func (r *rig) setRules(rules ...string) {
	r.cfg.DeviceSpec = nil
	for _, text := range rules {
		r.cfg.DeviceSpec = append(r.cfg.DeviceSpec, pci.OptionValue{Text: text})
	}
}

func (r *rig) stop() {
	if r.Pool != nil {
		r.Close()
	}
}

// restart opens the pool and lets it work for a few minutes.
func (r *rig) restart() {
	r.Helper()
	r.stop()
	var err error
	r.Pool, err = pool.Open(r.Context(), r.cfg)
	must(r, err)
	advance(3 * time.Minute)
}

// startManager starts a manager whose passes the test runs itself. The stop function waits for the manager's jobs.
func (r *rig) startManager(m *pool.Manager) (ctx context.Context, stop func()) {
	r.Helper()

	ctx, cancel := context.WithCancel(r.Context())
	wait, err := m.Start(ctx, func() {})
	must(r, err)

	return ctx, func() {
		cancel()
		wait()
	}
}

func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (r *rig) writeSecret() {
	r.Helper()
	must(r, r.host.Write(slot1, []byte(secret), 8192))
}

// lend assigns the drive to an owner, who writes the secret and calls use. It then releases the drive and waits for the erase.
func (r *rig) lend(use func()) {
	r.Helper()

	owner := pool.Owner{Instance: "guest"}
	must(r, r.Assign(r.Context(), slot1, owner))
	r.writeSecret()
	use()

	must(r, r.Release(r.Context(), slot1, owner))
	advance(3 * time.Minute)
}

// want checks the first drive's state and reason.
func (r *rig) want(state nvme.State, reason string) {
	r.Helper()

	got := r.List()[0]
	if got.State != state {
		r.Fatalf("drive = %+v, want state %q", got, state)
	}
	if !strings.Contains(got.Reason, reason) {
		r.Fatalf("drive = %+v, want a reason with %q", got, reason)
	}
	if reason == "" && got.Reason != "" {
		r.Fatalf("drive = %+v, want no reason", got)
	}
}

func (r *rig) wantSecret(want bool) {
	r.Helper()
	if got := r.host.Holds(slot1, []byte(secret)); got != want {
		r.Fatalf("drive holds the secret: got %t, want %t; status %+v", got, want, r.List())
	}
}

func (r *rig) wantErases(n int) []pool.Record {
	r.Helper()

	r.mu.Lock()
	defer r.mu.Unlock()

	if len(r.records) != n {
		r.Fatalf("got %d erases, want %d: %+v", len(r.records), n, r.records)
	}

	return r.records
}

// adoptAndWantClean adopts S1 and checks that it is erased and available.
func (r *rig) adoptAndWantClean() {
	r.Helper()
	must(r, r.Adopt(r.Context(), slot1, "S1"))
	advance(3 * time.Minute)
	r.want(nvme.Available, "")
	r.wantSecret(false)
}

func (r *rig) checkpointPath() string { return filepath.Join(r.cfg.Dir, "S1@"+slot1, "drive.json") }

// editCheckpoint stops the pool and overwrites keys of drive.json.
func (r *rig) editCheckpoint(patch string) {
	r.Helper()

	r.stop()
	content, err := os.ReadFile(r.checkpointPath())
	must(r, err)

	var keys map[string]json.RawMessage
	must(r, json.Unmarshal(content, &keys))
	must(r, json.Unmarshal([]byte(patch), &keys))

	content, err = json.Marshal(keys)
	must(r, err)
	must(r, os.WriteFile(r.checkpointPath(), content, 0o600))
}
