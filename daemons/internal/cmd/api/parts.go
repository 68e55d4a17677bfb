package api

import (
	"context"
	"log/slog"

	"github.com/go-cyborg/cyborg/daemons/internal/api"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/teardown"
	"github.com/go-cyborg/cyborg/reconcile"
)

// Store is everything that the API needs of the database.
type Store interface {
	api.Store
	teardown.Store
	Programs
	Offer(ctx context.Context, claims []reconcile.Claim) (lost []reconcile.Claim, err error)
}

// Agents is everything that the API asks agents for.
type Agents interface {
	teardown.Agents
	FPGAProgram(ctx context.Context, host string, args cyborgrpc.FPGAProgramArgs) (bool, error)
}

// Parts are what an API works with.
type Parts struct {
	Store     Store
	Conductor *cyborgrpc.ConductorAPI
	Agents    Agents
	Placement api.Reserver // nil: nobody is told of a device's status
	Log       *slog.Logger
}

// Handler makes the API of settings that say who calls and what is allowed. Whoever serves it also runs the leaver.
func (p Parts) Handler(settings api.Config) (*api.Handler, *teardown.Leaver, error) {
	leaver := &teardown.Leaver{Store: p.Store, Agents: p.Agents, Log: p.Log}
	settings.Store, settings.Conductor, settings.Leaver, settings.Log = p.Store, conductor{p.Conductor}, leaver, p.Log
	settings.Programmer = &programmer{store: p.Store, agents: p.Agents, log: p.Log}
	if p.Placement != nil {
		settings.Inventories = api.DeviceInventories{Devices: p.Store, Placement: p.Placement}
	}
	handler, err := api.New(settings)
	return handler, leaver, err
}
