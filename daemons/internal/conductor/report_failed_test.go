package conductor_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile/placement/memory"
	"github.com/go-cyborg/cyborg/rpc"
)

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// The error has a readable reason and an exception class that Cyborg 17 knows.
func TestFailedReportSaysWhy(t *testing.T) {
	t.Parallel()
	away := errors.New("no answer from http://placement.example:8778: connection refused")
	for class, tt := range map[string]struct {
		rig   rigConfig
		words string
	}{
		"PlacementServerError": {rigConfig{Placement: roundTripper(func(*http.Request) (*http.Response, error) { return nil, away })}, away.Error()},
		"ServiceUnavailable": {rigConfig{
			Placement: memory.Client(newHosts(t, hostname)).Transport, Fault: func(p store.Point) error {
				if p.Op == "Inventory" {
					return &store.Error{Op: p.Op, Kind: store.Denied, Err: errors.New("secret words of the engine")}
				}
				return nil
			},
		}, "access to the database denied: see the conductor's log"},
	} {
		t.Run(class, func(t *testing.T) {
			t.Parallel()
			err := newRig(t, tt.rig).conductor.ReportData(t.Context(), hostname, nil)
			if !errors.Is(err, rpc.Class{Module: cyborgrpc.Module, Name: class}) || !strings.Contains(err.Error(), tt.words) || strings.Contains(err.Error(), "secret") {
				t.Errorf("the agent received %v", err)
			}
		})
	}
}
