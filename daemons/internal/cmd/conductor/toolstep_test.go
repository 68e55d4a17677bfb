package conductor_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile"
)

// startProgramming starts programming the fake device for an ARQ and then deletes the ARQ.
func (w *toolFixture) startProgramming() (handle string) {
	w.t.Helper()
	w.report()
	p, err := w.store.CreateProfile(w.t.Context(), store.Profile{Name: "p", Groups: []arq.Group{{{Key: "resources:FPGA", Value: "1"}}}})
	if err != nil {
		w.t.Fatal(err)
	}
	made, err := w.store.CreateARQs(w.t.Context(), []arq.New{{ProfileID: p.ID}})
	if err != nil {
		w.t.Fatal(err)
	}
	q, err := w.store.Begin(w.t.Context(), arq.Bind{
		UUID: made[0].UUID, Hostname: toolHost, DeviceRPUUID: reconcile.ProviderUUID(toolHost + "_FakeDevice"), InstanceUUID: "i",
		Program: arq.Program{BitstreamID: "b"},
	})
	if err != nil {
		w.t.Fatal(err)
	}
	if err := w.store.StartProgramming(w.t.Context(), q); err != nil {
		w.t.Fatal(err)
	}
	if _, err := w.store.Release(w.t.Context(), q.UUID, arq.LeaveDelete); err != nil {
		w.t.Fatal(err)
	}
	return q.Handle.UUID
}

// release-step must fail while the host operation is running. forget-host must fail until the attach handle is
// released, and its error must explain how to release the handle.
func TestRunningOperationBlocksReleaseAndForget(t *testing.T) {
	t.Parallel()
	w := newToolFixture(t)
	if code, out, stderr := w.run("steps", "--json"); code != 0 || strings.TrimSpace(out) != "[]" {
		t.Errorf("no steps: %d\n%s%s", code, out, stderr)
	}
	handle := w.startProgramming()
	list := func(state string) {
		t.Helper()
		var views []map[string]string
		code, out, stderr := w.run("steps", "--json")
		if err := json.Unmarshal([]byte(out), &views); err != nil || code != 0 || len(views) != 1 {
			t.Fatalf("%d, %v\n%s%s", code, err, out, stderr)
		}
		v := views[0]
		if v["host"] != toolHost || v["device"] == "" || v["handle"] != handle || v["kind"] != "program" || v["request"] != "" || v["state"] != state || v["since"] == "" {
			t.Errorf("%v, want it %s", v, state)
		}
		if code, out, _ = w.run("steps"); code != 0 || !strings.Contains(out, handle+"  program  -        "+state) {
			t.Errorf("%d\n%s", code, out)
		}
	}
	list("running")
	if code, _, stderr := w.run("release-step", handle); code != 1 || !strings.Contains(stderr, "is running") || !strings.Contains(stderr, "--force") {
		t.Errorf("a running step is released: %d %s", code, stderr)
	}
	if code, _, stderr := w.run("forget-host", toolHost); code != 1 || !strings.Contains(stderr, "program operation") || !strings.Contains(stderr, "operation release "+handle) {
		t.Errorf("a host with a step is forgotten: %d %s", code, stderr)
	}
	if _, err := w.db.ExecContext(t.Context(), "UPDATE quota_usages SET updated_at = '2026-01-01 00:00:00.000000'"); err != nil {
		t.Fatal(err)
	}
	list("unknown")
	if code, out, stderr := w.run("release-step", handle); code != 0 || !strings.Contains(out, handle) {
		t.Errorf("%d\n%s%s", code, out, stderr)
	}
	if code, _, stderr := w.run("release-step", handle); code != 1 || !strings.Contains(stderr, "cyborg-manage operation list") {
		t.Errorf("released twice: %d %s", code, stderr)
	}
	if code, _, stderr := w.run("forget-host", toolHost); code != 0 || w.devices() != 0 {
		t.Errorf("%d %s", code, stderr)
	}
}

// The operation's lease has not expired.
func TestForceReleasesRunningOperation(t *testing.T) {
	t.Parallel()
	w := newToolFixture(t)
	if code, _, stderr := w.run("release-step", w.startProgramming(), "--force"); code != 0 {
		t.Errorf("%d %s", code, stderr)
	}
	if left, err := w.store.Steps(t.Context()); err != nil || len(left) > 0 {
		t.Errorf("left: %+v, %v", left, err)
	}
}
