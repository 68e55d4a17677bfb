package conductor_test

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/go-cyborg/cyborg/daemons/internal/conductor"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/reconcile/placement/memory"
)

// broken fails the n-th request and forwards all others.
type broken struct {
	http.RoundTripper
	at    int32
	fault func(next http.RoundTripper, r *http.Request) (*http.Response, error)
	n     atomic.Int32
	hit   atomic.Bool
	path  string
}

func (b *broken) RoundTrip(r *http.Request) (*http.Response, error) {
	if b.n.Add(1)-1 == b.at {
		b.hit.Store(true)
		b.path = r.Method + " " + r.URL.Path
		return b.fault(b.RoundTripper, r)
	}
	return b.RoundTripper.RoundTrip(r)
}

func answering(status int, code string) func(http.RoundTripper, *http.Request) (*http.Response, error) {
	return func(_ http.RoundTripper, r *http.Request) (*http.Response, error) {
		return &http.Response{
			StatusCode: status, Header: http.Header{"Content-Type": {"application/json"}}, Request: r,
			Body: io.NopCloser(strings.NewReader(`{"errors": [{"code": "` + code + `", "detail": "injected"}]}`)),
		}, nil
	}
}

// placementFaults are the ways a request can fail.
var placementFaults = map[string]func(http.RoundTripper, *http.Request) (*http.Response, error){
	"500":     answering(500, ""),
	"503":     answering(503, ""),
	"409":     answering(409, "placement.concurrent_update"),
	"timeout": func(http.RoundTripper, *http.Request) (*http.Response, error) { return nil, errors.New("i/o timeout") },
	"half-applied": func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
		resp, err := next.RoundTrip(r)
		if err == nil {
			resp.Body.Close()
		}
		return nil, errors.New("connection reset")
	},
}

// lookUp identifies the Placement request that reads the host's provider or provider tree. A report sends this request
// first. It is the only request whose failure fails the whole report.
const lookUp = "GET /resource_providers"

// refused checks the conductor's reply after a Placement request has failed. It returns true if the whole report
// failed.
func (b *broken) refused(t *testing.T, err error, before, after []string) bool {
	t.Helper()
	if err == nil {
		return false
	}
	if b.path != lookUp {
		t.Errorf("call %d (%s) fails the whole report: %v", b.at, b.path, err)
	}
	if diff := cmp.Diff(before, after); diff != "" {
		t.Errorf("call %d (%s): refused, but something was done: %s", b.at, b.path, diff)
	}
	return true
}

// Any failure of one request leaves at most one device unschedulable, and the next report repairs it.
func TestPlacementFaultAtEveryCall(t *testing.T) {
	t.Parallel()
	const n = 3
	all := devices(hostname, n, 1)
	want := func() []string {
		h := newHosts(t, hostname)
		r := newRig(t, rigConfig{Placement: memory.Client(h).Transport})
		if err := r.conductor.ReportData(as(t, true, ""), hostname, all); err != nil {
			t.Fatal(err)
		}
		return r.state(t, h)
	}()
	for name, fault := range placementFaults {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			calls := 0
			for again := true; again; calls++ {
				again = faultAt(t, int32(calls), fault, all, want)
			}
			if calls < 3*n {
				t.Errorf("only %d calls were broken", calls)
			}
		})
	}
}

// faultAt runs a report with one failing request, and reports whether that request was sent.
func faultAt(t *testing.T, at int32, fault func(http.RoundTripper, *http.Request) (*http.Response, error), all []*cyborg.DriverDevice, want []string) bool {
	t.Helper()
	h := newHosts(t, hostname)
	b := &broken{RoundTripper: memory.Client(h).Transport, at: at, fault: fault}
	r := newRig(t, rigConfig{Placement: b, Configure: func(c *conductor.Config) { c.PlacementWorkers = 1 }})
	defer r.stop()
	before := r.state(t, h)
	err := r.conductor.ReportData(as(t, true, ""), hostname, all)
	if !b.hit.Load() {
		return false
	}
	have, readErr := r.store.Inventory(t.Context(), hostname)
	if readErr != nil {
		t.Fatal(readErr)
	}
	off := 0
	for i := range have.Devices {
		if have.Devices[i].Deployables[0].Offer == "" {
			off++
		}
	}
	if !b.refused(t, err, before, r.state(t, h)) && (len(have.Devices) != len(all) || off > 1) {
		t.Errorf("call %d (%s): %d devices, %d unschedulable", at, b.path, len(have.Devices), off)
	}
	if err := r.conductor.ReportData(as(t, true, ""), hostname, all); err != nil {
		t.Fatalf("call %d (%s): the next report: %v", at, b.path, err)
	}
	if diff := cmp.Diff(want, r.state(t, h)); diff != "" {
		t.Errorf("call %d (%s): %s", at, b.path, diff)
	}
	return true
}

// The report changes, adds, removes and retains devices. At most one device differs from an undisturbed run, and the
// next report repairs it.
func TestPlacementFaultAtEveryChange(t *testing.T) {
	t.Parallel()
	run := func(t *testing.T, transport func(http.RoundTripper) http.RoundTripper) (r *rig, s *crashScene, before []string, err error) {
		t.Helper()
		s = newCrashScene(t)
		r = newRig(t, rigConfig{File: s.file, Placement: transport(memory.Client(s.placement).Transport), Configure: func(c *conductor.Config) { c.PlacementWorkers = 1 }})
		before = r.state(t, s.placement)
		return r, s, before, r.conductor.ReportData(as(t, true, ""), hostname, crashAfter())
	}
	r, s, _, err := run(t, func(next http.RoundTripper) http.RoundTripper { return next })
	if err != nil {
		t.Fatal(err)
	}
	want := r.state(t, s.placement)
	for name, fault := range placementFaults {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for at := int32(0); ; at++ {
				b := &broken{at: at, fault: fault}
				r, s, before, err := run(t, func(next http.RoundTripper) http.RoundTripper {
					b.RoundTripper = next
					return b
				})
				if !b.hit.Load() {
					if at < 10 {
						t.Errorf("only %d calls were broken", at)
					}
					r.stop()
					return
				}
				after := r.state(t, s.placement)
				if others := disturbed(difference(want, after)); !b.refused(t, err, before, after) && len(others) > 1 {
					t.Errorf("call %d (%s): several devices differ: %v", at, b.path, others)
				}
				if err := r.conductor.ReportData(as(t, true, ""), hostname, crashAfter()); err != nil {
					t.Fatalf("call %d (%s): the next report: %v", at, b.path, err)
				}
				if diff := cmp.Diff(want, r.state(t, s.placement)); diff != "" {
					t.Errorf("call %d (%s): %s", at, b.path, diff)
				}
				r.stop()
			}
		})
	}
}

// disturbed returns the deployables that the lines refer to.
func disturbed(lines []string) map[string]bool {
	found := map[string]bool{}
	for _, line := range lines {
		for i := range 10 {
			if strings.Contains(line, crashName(i)) {
				found[crashName(i)] = true
			}
		}
	}
	return found
}
