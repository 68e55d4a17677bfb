package conductor_test

import (
	"context"
	"encoding/json"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/rpc"
)

const driveHost = "drive-host"

// insertFailedDrive stores an NVMe drive whose erase failed, and points state_path at a temporary directory.
func (w *toolFixture) insertFailedDrive() (id, statePath string) {
	w.t.Helper()
	statePath = w.t.TempDir()
	w.configure("[DEFAULT]\nstate_path = " + statePath + "\n")
	board := `{"serial": "S64 1", "firmware": "F"}`
	ds, err := w.store.Insert(w.t.Context(), driveHost, []reconcile.Device{{
		Type: arq.DeviceTypeNVMe, State: reconcile.StateError, Vendor: "144d", Model: "PM9A3", VendorBoardInfo: &board,
		ControlPath: reconcile.ControlPath{Type: "PCI", Info: `{"domain": "0000", "bus": "0a", "device": "00", "function": "0"}`},
		Deployables: []reconcile.Deployable{{Name: driveHost + "_0000:0a:00.0", NumAccelerators: 1, Handles: []reconcile.Handle{{Type: arq.HandlePCI, Info: "{}"}}}},
	}})
	if err != nil {
		w.t.Fatal(err)
	}
	return ds[0].UUID, statePath
}

// configure appends text to the configuration file.
func (w *toolFixture) configure(more string) {
	w.t.Helper()
	text, err := os.ReadFile(w.file)
	if err == nil {
		err = os.WriteFile(w.file, append(text, more...), 0o600)
	}
	if err != nil {
		w.t.Fatal(err)
	}
}

// state returns a drive's state and whether its handle is in use.
func (w *toolFixture) state(id string) (reconcile.DeviceState, bool) {
	w.t.Helper()
	d, _, err := w.store.Device(w.t.Context(), id)
	if err != nil {
		w.t.Fatal(err)
	}
	return d.State, d.Deployables[0].Handles[0].InUse
}

// The list shows each drive's location, state and holder.
func TestDriveList(t *testing.T) {
	t.Parallel()
	w := newToolFixture(t)
	if code, out, stderr := w.run("nvme", "--json"); code != 0 || strings.TrimSpace(out) != "[]" {
		t.Errorf("no drives: %d\n%s%s", code, out, stderr)
	}
	id, _ := w.insertFailedDrive()
	list := func(want map[string]string, row string) {
		t.Helper()
		var views []map[string]string
		code, out, stderr := w.run("nvme", "--json")
		if err := json.Unmarshal([]byte(out), &views); err != nil || code != 0 || len(views) != 1 {
			t.Fatalf("%d, %v\n%s%s", code, err, out, stderr)
		}
		if since, err := time.Parse(time.RFC3339, views[0]["since"]); err != nil || since.Before(w.created) {
			t.Errorf("since %s, %v", since, err)
		}
		delete(views[0], "since")
		want["host"], want["address"], want["device"] = driveHost, "0000:0a:00.0", id
		if diff := cmp.Diff(want, views[0]); diff != "" {
			t.Error(diff)
		}
		if code, out, _ = w.run("nvme"); code != 0 || !strings.Contains(out, driveHost+"  0000:0a:00.0  "+id+"  "+want["state"]) || !strings.Contains(out, row) {
			t.Errorf("%d, no %q in\n%s", code, row, out)
		}
	}
	list(map[string]string{"state": "error", "request": "", "instance": "", "erase": ""}, "Z  -\n")
	if err := w.store.RetryCleanup(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	if err := w.store.BeginCleanup(t.Context(), id, "a"); err != nil {
		t.Fatal(err)
	}
	list(map[string]string{"state": "cleaning", "request": "", "instance": "", "erase": "running"}, "erase in progress")
	if _, err := w.db.ExecContext(t.Context(), "UPDATE quota_usages SET updated_at = '2026-01-01 00:00:00.000000'"); err != nil {
		t.Fatal(err)
	}
	list(map[string]string{"state": "cleaning", "request": "", "instance": "", "erase": "unknown"}, "expired lease")
	if code, out, stderr := w.run("release-step", w.handle(id)); code != 0 || !strings.Contains(out, "stays reserved") {
		t.Errorf("release-step: %d\n%s%s", code, out, stderr)
	}
	if state, inUse := w.state(id); state != reconcile.StateCleaning || !inUse {
		t.Errorf("after release-step the drive is %s, in use: %t", state, inUse)
	}
}

func (w *toolFixture) handle(device string) string {
	w.t.Helper()
	d, _, err := w.store.Device(w.t.Context(), device)
	if err != nil {
		w.t.Fatal(err)
	}
	return d.Deployables[0].Handles[0].UUID
}

// The erase must be scheduled even if the agent cannot be notified.
func TestRetryCleanup(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		limit  string
		serves bool
		says   string
		told   int
	}{
		"told":          {"1.1", true, "agent response: accepted", 1},
		"no agent":      {"1.1", false, "will notice the change within a minute", 0},
		"not permitted": {"1.0", true, "within a minute: [upgrade_levels] agent = 1.0", 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newToolFixture(t)
			id, _ := w.insertFailedDrive()
			w.configure("[upgrade_levels]\nagent = " + tt.limit + "\n")
			told := make(chan string, 2)
			if tt.serves {
				ep := rpc.NewEndpoint("", cyborgrpc.AgentVersion)
				cyborgrpc.CleanupDevice.Handle(ep, func(_ context.Context, a cyborgrpc.CleanupDeviceArgs) (string, error) {
					told <- a.Device.UUID.Value()
					return "accepted", nil
				})
				serveEndpoint(t, w.bus, driveHost, ep)
			}
			if code, out, stderr := w.run("nvme", "retry", id); code != 0 || !strings.Contains(out, tt.says) {
				t.Errorf("%d\n%s%s", code, out, stderr)
			}
			if state, inUse := w.state(id); state != reconcile.StatePendingCleaning || !inUse || len(told) != tt.told {
				t.Errorf("the drive is %s, in use: %t, the agent was told %d times", state, inUse, len(told))
			}
			if code, _, stderr := w.run("nvme", "retry", id); code != 1 || !strings.Contains(stderr, "pending_cleaning") || !strings.Contains(stderr, "cyborg-manage nvme list") {
				t.Errorf("again: %d %s", code, stderr)
			}
		})
	}
}

// The user and the request must be recorded before the drive changes.
func TestForceAvailable(t *testing.T) {
	t.Parallel()
	w := newToolFixture(t)
	id, statePath := w.insertFailedDrive()
	trail := filepath.Join(statePath, "nvme-forced-available.jsonl")
	if code, _, stderr := w.run("nvme", "force-available", id); code != 1 || !strings.Contains(stderr, "--force") || !strings.Contains(stderr, "next guest can read") {
		t.Errorf("without --force: %d %s", code, stderr)
	}
	if code, _, stderr := w.run("nvme", "force-available", "nothing", "--force"); code != 1 || !strings.Contains(stderr, "no device nothing") {
		t.Errorf("an unknown device: %d %s", code, stderr)
	}
	if _, err := os.Stat(trail); err == nil {
		t.Error("a rejected command was recorded")
	}
	if err := os.WriteFile(trail, []byte(`{"record_ver`), 0o600); err != nil { // a record truncated by a full disk
		t.Fatal(err)
	}
	code, out, stderr := w.run("nvme", "force-available", id, "--force")
	if code != 0 || !strings.Contains(out, "unverified") || !strings.Contains(out, trail) || !strings.Contains(stderr, "operator ran force-available") {
		t.Errorf("%d\n%s%s", code, out, stderr)
	}
	if state, inUse := w.state(id); state != reconcile.StateAvailable || inUse {
		t.Errorf("the drive is %s, in use: %t", state, inUse)
	}
	if code, _, stderr := w.run("nvme", "force-available", id, "--force"); code != 1 || !strings.Contains(stderr, "only a drive in state error") {
		t.Errorf("again: %d %s", code, stderr)
	}
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(trail)
	if err != nil {
		t.Fatal(err)
	}
	var outcomes []string
	for _, line := range strings.Split(strings.TrimSpace(string(text)), "\n")[1:] {
		var r map[string]any
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			t.Fatalf("%v: %s", err, line)
		}
		for key, want := range map[string]string{
			"assurance": "unverified", "user": me.Username, "device_uuid": id, "host": driveHost, "address": "0000:0a:00.0", "serial": "S64 1", "model": "PM9A3",
		} {
			if r[key] != want {
				t.Errorf("%s is %v, want %s", key, r[key], want)
			}
		}
		if at, err := time.Parse(time.RFC3339, r["time"].(string)); err != nil || at.Before(w.created) {
			t.Errorf("time %s, %v", at, err)
		}
		outcomes = append(outcomes, r["outcome"].(string))
	}
	if diff := cmp.Diff([]string{"asked", "available", "asked", "refused"}, outcomes); diff != "" {
		t.Error(diff)
	}
}

// If the audit record cannot be written, the drive must stay unchanged.
func TestForceAvailableUnrecorded(t *testing.T) {
	t.Parallel()
	w := newToolFixture(t)
	id, statePath := w.insertFailedDrive()
	w.configure("[DEFAULT]\nstate_path = " + filepath.Join(statePath, "missing") + "\n")
	if code, _, stderr := w.run("nvme", "force-available", id, "--force"); code != 1 || !strings.Contains(stderr, "was not changed") || !strings.Contains(stderr, "state_path") {
		t.Errorf("%d %s", code, stderr)
	}
	if state, inUse := w.state(id); state != reconcile.StateError || !inUse {
		t.Errorf("the drive is %s, in use: %t", state, inUse)
	}
}
