package conductor

import (
	"context"
	"log/slog"

	"github.com/go-cyborg/cyborg/daemons/internal/conductor"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/evacuation"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/teardown"
	"github.com/go-cyborg/cyborg/ovo"
	"github.com/go-cyborg/cyborg/reconcile/placement"
)

// gatedStore wraps the store for calls from agents. It refuses to begin an erase while the drive's last instance may
// still need the data.
type gatedStore struct {
	*store.Store
	gate *evacuation.Gate
}

// newGatedManager creates the conductor and its erase gate, which delays an erase while an instance may still need the
// data. The caller must run both.
func newGatedManager(
	cfg *config.Config, db *store.Store, place *placement.Client, registry *ovo.Registry, agents *cyborgrpc.AgentAPI,
	hosts conductor.Hosts, measured *metrics, log *slog.Logger,
) (*conductor.Manager, *evacuation.Gate, error) {
	cloud, err := evacuation.NewCloud(cfg, place)
	if err != nil {
		return nil, nil, err
	}
	notifier := &teardown.Leaver{Agents: agents, Log: log}
	gate := &evacuation.Gate{Store: db, Cloud: cloud, Notify: notifier.Clean, Log: log}
	manager, err := newManager(cfg, gatedStore{db, gate}, place, registry, agents, hosts, measured, log)
	return manager, gate, err
}

// BeginCleanup implements cyborg.CleanupKeeper.
func (s gatedStore) BeginCleanup(ctx context.Context, device, attempt string) error {
	if err := s.gate.Check(ctx, device); err != nil {
		return err
	}
	return s.Store.BeginCleanup(ctx, device, attempt)
}
