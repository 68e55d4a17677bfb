package conductor

import (
	"log/slog"

	"github.com/go-cyborg/cyborg/daemons/internal/conductor"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/ownership"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile/placement"
)

// newTracker creates the instance tracker. The tracker releases ARQs only if the conductor is connected to a real Nova.
func newTracker(cfg *config.Config, db *store.Store, place *placement.Client, notifier conductor.Notifier, measured *metrics, log *slog.Logger) *ownership.Tracker {
	c := ownership.Config{
		Store: db, Placement: place, Logger: log, Interval: cfg.Seconds("conductor", "sweep_interval"),
		Orphaned: func(n int) { measured.orphaned.Set(float64(n)) },
	}
	if cfg.Bool("conductor", "release_orphaned_arqs") {
		c.Servers, _ = notifier.(ownership.Servers)
	}
	return ownership.New(c)
}
