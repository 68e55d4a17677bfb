package compat_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-cyborg/cyborg/daemons/agent/nvmedriver"
	"github.com/go-cyborg/cyborg/daemons/agent/nvmedriver/simhost"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/nvme/pool"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
)

// nvmeSnapshot holds the state directory of a released agent, together with the conductor's inventory from the same
// moment.
type nvmeSnapshot struct {
	Files map[string]string

	mu        sync.Mutex
	Inventory reconcile.Inventory
}

func (s *nvmeSnapshot) setState(device string, state reconcile.DeviceState) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := &s.Inventory.Devices[slices.IndexFunc(s.Inventory.Devices, func(d reconcile.Device) bool { return d.UUID == device })]
	d.State = state
	d.Deployables[0].Handles[0].InUse = state != reconcile.StateAvailable
	return nil
}

func (s *nvmeSnapshot) cleanups() cyborg.DeviceCleanups {
	moveTo := func(state reconcile.DeviceState) func(context.Context, string, string) error {
		return func(_ context.Context, device, _ string) error {
			time.Sleep(time.Second) // change the state only after the agent has read the inventory
			return s.setState(device, state)
		}
	}

	return cyborg.DeviceCleanups{
		Begin:   moveTo(reconcile.StateCleaning),
		Release: moveTo(reconcile.StatePendingCleaning),
		Doubt:   moveTo(reconcile.StatePendingCleaning),
		Finish: func(ctx context.Context, device, attempt string, outcome cyborg.DeviceState, _ string) error {
			return moveTo(reconcile.DeviceState(outcome))(ctx, device, attempt)
		},
	}
}

// runDriver restores the state directory and runs the current driver for five report cycles. It returns the status of
// the drives.
func (s *nvmeSnapshot) runDriver(t *testing.T, dir string, host *simhost.Host) []nvmedriver.Standing {
	t.Helper()

	writeFiles(t, dir, s.Files)

	driver, err := nvmedriver.New(nvmedriver.Config{
		Host:       "compute-1",
		DeviceSpec: []pci.OptionValue{{Text: "{}"}},
		Folder:     dir,
		Cleanups:   s.cleanups(),
		Scanner:    host,
		Machine:    host,
	})
	testutil.Must(t, err)

	ctx, cancel := context.WithCancel(t.Context())
	wait, err := driver.Start(ctx, func() {})
	testutil.Must(t, err)
	defer wait()
	defer cancel()

	for range 5 {
		s.mu.Lock()
		driver.Stored(ctx, s.Inventory)
		_, err := driver.Discover(ctx)
		s.mu.Unlock()
		testutil.Must(t, err)
		time.Sleep(time.Minute)
	}

	return driver.Drives()
}

func TestStoredNVMeStateOpensAndOnlyTheInterruptedEraseRuns(t *testing.T) {
	t.Parallel()

	drives := []struct {
		serial, reason     string
		state              nvme.State
		hadData, keepsData bool
		records            int
	}{
		{serial: "CLEAN", state: nvme.Available, records: 2},
		{serial: "FAILED", state: nvme.Failed, reason: "sanitize-block", hadData: true, keepsData: true, records: 2},
		{serial: "HALF", state: nvme.Available, hadData: true, records: 2},
		{serial: "DATA", reason: "cyborg-agent nvme adopt", hadData: true, keepsData: true},
	}

	content, err := os.ReadFile(filepath.Join("testdata", "nvme", "ca6cf3a.json"))
	testutil.Must(t, err)

	var snapshot nvmeSnapshot
	testutil.Must(t, json.Unmarshal(content, &snapshot))

	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Hour) // the snapshot was taken in the first hour of simulated time

		dir, host, data := t.TempDir(), &simhost.Host{}, []byte("tenant data")
		for i, d := range drives {
			address := fmt.Sprintf("0000:%02x:00.0", i+1)
			testutil.Must(t, host.Plug(address, nvmesim.Config{Serial: d.serial, Model: "simulated", SanitizeBlock: true, NamespaceSize: 256 << 10}))
			if d.hadData {
				testutil.Must(t, host.Write(address, data, 8192))
			}
		}

		status := snapshot.runDriver(t, dir, host)
		for i, want := range drives {
			got := status[i]
			if got.State != want.state || !strings.Contains(got.Reason, want.reason) || host.Holds(got.Address, data) != want.keepsData {
				t.Errorf("got %+v (has data: %t), want %+v", got, host.Holds(got.Address, data), want)
			}

			name := want.serial + "@" + got.Address + "/records.jsonl"
			records, _ := os.ReadFile(filepath.Join(dir, name)) // a missing file has no records
			lines := slices.Collect(bytes.Lines(records))
			if len(lines) != want.records || !bytes.HasPrefix(records, []byte(snapshot.Files[name])) {
				t.Errorf("%s: want %d records that start with the stored ones, got\n%s", name, want.records, records)
			}

			testutil.Must(t, pool.VerifyChain(lines))
		}
	})
}
