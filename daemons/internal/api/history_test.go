package api

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/api/policy"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
)

func TestRefusedBindIsStoredOnlyWithAServiceToken(t *testing.T) {
	t.Parallel()

	var log strings.Builder
	w := newWorld(t, Config{Authenticator: recordedPersonas(nil), Log: slog.New(slog.NewTextHandler(&log, nil))}, policy.Config{EnforceNewDefaults: true})
	valid := bindBody(w.newRequest(t, "X-Auth-Token", "demo"))

	for _, tc := range []struct {
		body     string
		headers  []string
		status   int
		isStored bool
	}{
		{valid, []string{"X-Auth-Token", "demo"}, 403, false},
		{valid, []string{"X-Auth-Token", "demo-reader"}, 403, false}, // denied by the policy
		{strings.Replace(valid, "/hostname", "/host", 1), []string{"X-Auth-Token", "demo", "X-Service-Token", "nova"}, 400, true},
	} {
		log.Reset()
		w.must(t, tc.status, "PATCH", "/v2/accelerator_requests", tc.body, tc.headers...)
		if strings.Count(log.String(), theInstance) != 1 {
			t.Errorf("status %d: the log has %q, want the instance once", tc.status, log.String())
		}

		if last, err := w.store.ReadLastBindFailure(t.Context(), theInstance); err != nil || (last != nil) != tc.isStored {
			t.Errorf("status %d: the last failure is %+v, %v; want one: %t", tc.status, last, err, tc.isStored)
		}
	}
}

func TestChangesOfADeviceAreAuditedWithTheUser(t *testing.T) {
	t.Parallel()

	w := newWorld(t, Config{Authenticator: recordedPersonas(nil)}, policy.Config{})
	admin := []string{"X-Auth-Token", "admin"}
	w.must(t, 403, "POST", "/v2/devices/"+recordedDevice+"/disable", "", "X-Auth-Token", "demo")
	w.must(t, 204, "POST", "/v2/devices/"+recordedDevice+"/disable", "", admin...)
	w.must(t, 201, "POST", "/v2/attributes", `{"deployable_id": 1, "key": "rack", "value": "7"}`, admin...)
	w.must(t, 204, "DELETE", "/v2/attributes/35c00f2a-8877-4932-89f4-b3445d1a293a", "", admin...)

	entries, err := w.store.SearchAuditLog(t.Context(), store.AuditFilter{})
	want := []string{"device disable ", "attribute create rack=7", "attribute delete rc=FPGA"}
	if len(entries) != len(want) {
		t.Fatalf("SearchAuditLog() = %+v, %v, want %q", entries, err, want)
	}

	for i, e := range entries {
		if e.Action+" "+e.Detail != want[i] || e.Subject != recordedDevice || !strings.Contains(e.Actor, "user ") {
			t.Errorf("entry %+v, want %q for the device, with the user", e, want[i])
		}
	}
}

// fixedProgrammer ends every programming with its error.
type fixedProgrammer struct{ err error }

func (p *fixedProgrammer) Program(context.Context, store.Deployable, string) error { return p.err }

func TestProgrammingIsAuditedUnlessItIsRefused(t *testing.T) {
	t.Parallel()
	const image = "9a17439a-85d0-4c53-a3d3-0f68a2eac896"
	const body = `[{"op": "replace", "path": "/program", "value": [{"image_uuid": "` + image + `"}]}]`
	const path = "/v2/deployables/" + recordedDeployable + "/program"
	programmer := &fixedProgrammer{}
	w := newWorld(t, Config{Authenticator: recordedPersonas(nil), Programmer: programmer}, policy.Config{})
	w.must(t, 200, "PATCH", path, body, "X-Auth-Token", "admin")
	programmer.err = refuse(409, "The deployable is in use.")
	w.must(t, 409, "PATCH", path, body, "X-Auth-Token", "admin")
	programmer.err = errors.New("no answer")
	w.must(t, 500, "PATCH", path, body, "X-Auth-Token", "admin")

	entries, err := w.store.SearchAuditLog(t.Context(), store.AuditFilter{})
	if len(entries) != 2 {
		t.Fatalf("SearchAuditLog() = %+v, %v, want the success and the failure", entries, err)
	}
	if e := entries[0]; e.Action != "deployable program" || e.Subject != recordedDevice || e.Detail != "image "+image {
		t.Errorf("the first entry is %+v, want the device and the image", e)
	}
	if e := entries[1]; !strings.HasPrefix(e.Detail, "image "+image+": failed: ") {
		t.Errorf("the second entry is %+v, want the failure", e)
	}
}
