package conductor_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/daemons/internal/conductor"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/reconcile"
)

// away is a Placement that cannot be reached.
type away struct{ reconcile.Placement }

func (away) Tree(context.Context, string) (reconcile.Tree, error) {
	return reconcile.Tree{}, &reconcile.TransportError{Op: "GET /resource_providers", Err: errors.New("connection refused")}
}

// noDatabase is a store whose database is unreachable during reports.
type noDatabase struct{ conductor.Store }

func (noDatabase) Inventory(context.Context, string) (reconcile.Inventory, error) {
	return reconcile.Inventory{}, &store.Error{Op: "inventory", Kind: store.Unavailable, Err: errors.New("secret@db: refused")}
}

// present is a driver that finds one device.
type present struct{}

func (present) Name() string                                              { return "present" }
func (present) InitHost(context.Context, agent.Caps) (agent.Needs, error) { return agent.Needs{}, nil }

func (present) Discover(context.Context) ([]*cyborg.DriverDevice, error) {
	return []*cyborg.DriverDevice{reported("4", "PCI", address("4"))}, nil
}

// The agent gets the reason itself, not only a pointer to the conductor's log.
func TestAgentReceivesReasonOfFailedReport(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		breaks func(*world)
		says   string
	}{
		"placement is down": {func(w *world) {
			w.configure = func(c *conductor.Config) { c.Placement = away{c.Placement} }
		}, "placement: GET /resource_providers: connection refused"},
		"database is down": {func(w *world) {
			w.configure = func(c *conductor.Config) { c.Store = noDatabase{c.Store} }
		}, "database not available"},
		"no provider": {func(w *world) {
			for _, p := range w.placement.Providers("", "", "") {
				if err := w.placement.DeleteProvider(p.UUID); err != nil {
					t.Error(err)
				}
			}
		}, "nova-compute creates this host's provider"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.stop()
			tt.breaks(w)
			w.serve(t)
			a, err := agent.New(agent.Config{
				Hostname: hostname, Drivers: []agent.Driver{present{}}, Conductor: w.conductor, Inventory: agent.RemoteInventory(w.objects),
			})
			if err != nil {
				t.Fatal(err)
			}
			if err := a.Report(t.Context()); err == nil || !strings.Contains(err.Error(), tt.says) || strings.Contains(err.Error(), "secret") {
				t.Errorf("Report() = %v, which does not say %q", err, tt.says)
			}
		})
	}
}
