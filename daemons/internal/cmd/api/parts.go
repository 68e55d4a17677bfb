package api

import (
	"context"
	"log/slog"

	"github.com/go-cyborg/cyborg/daemons/internal/api"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/ownership"
	"github.com/go-cyborg/cyborg/daemons/internal/teardown"
	"github.com/go-cyborg/cyborg/reconcile"
)

// Store lists the database operations that the API uses.
type Store interface {
	api.Store
	teardown.Store
	Programs
	Offer(ctx context.Context, claims []reconcile.Claim) (lost []reconcile.Claim, err error)
}

// Agents lists the agent RPC calls that the API makes.
type Agents interface {
	teardown.Agents
	FPGAProgram(ctx context.Context, host string, args cyborgrpc.FPGAProgramArgs) (bool, error)
}

// Parts holds the dependencies of the API.
type Parts struct {
	Store     Store
	Conductor *cyborgrpc.ConductorAPI
	Agents    Agents
	Placement api.Reserver       // nil disables Placement updates
	Conflicts *ownership.Tracker // if nil, conflicting devices are not reserved until the host's next report
	Log       *slog.Logger
}

// Handler builds the API handler; settings supplies authentication and policy. The caller must also run the returned
// teardown worker.
func (p Parts) Handler(settings api.Config) (*api.Handler, *teardown.Leaver, error) {
	leaver := &teardown.Leaver{Store: p.Store, Agents: p.Agents, Log: p.Log}
	settings.Store, settings.Conductor, settings.Leaver, settings.Log = p.Store, rpcConductor{p.Conductor}, leaver, p.Log
	settings.Programmer = &programmer{store: p.Store, agents: p.Agents, log: p.Log}
	if p.Placement != nil {
		settings.Inventories = api.DeviceInventories{Devices: p.Store, Placement: p.Placement}
		if p.Conflicts != nil {
			settings.Inventories = conflictInventories{settings.Inventories, p.Conflicts}
		}
	}
	handler, err := api.New(settings)
	return handler, leaver, err
}
