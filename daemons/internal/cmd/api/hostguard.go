package api

import (
	"log/slog"

	"github.com/go-cyborg/cyborg/daemons/internal/api"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/evacuation"
	"github.com/go-cyborg/cyborg/reconcile/placement"
)

// newHostGuard returns nil in development mode, which has neither Nova nor Placement. An unusable [nova] section is
// not fatal, because earlier releases of the API did not read it.
func newHostGuard(cfg *config.Config, db evacuation.GuardStore, place api.Reserver, log *slog.Logger) api.HostGuard {
	client, ok := place.(*placement.Client)
	if !ok {
		return nil
	}
	cloud, err := evacuation.NewCloud(cfg, client)
	if err != nil {
		log = log.With("error", err)
	}
	if cloud.Nova == nil {
		log.Warn("[nova] is missing or invalid; only Placement is used to detect failed evacuations")
	}
	return evacuation.Guard{Store: db, Cloud: cloud}
}
