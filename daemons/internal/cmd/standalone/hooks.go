package standalone

import (
	"net/http"

	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/daemons/internal/cmd/controlplane"
	"github.com/go-cyborg/cyborg/daemons/internal/conductor"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/drivers"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/reconcile"
)

// Store lists the database operations that the services use.
type Store = controlplane.Store

// Hooks holds optional wrappers for components of the services. Tests use them to disable one mechanism and check that
// the demo detects it.
type Hooks struct {
	Store     func(Store) Store
	Placement func(reconcile.Placement) reconcile.Placement
	Notifier  func(conductor.Notifier) conductor.Notifier
	Handler   func(http.Handler) http.Handler         // wraps the REST API
	Options   func(drivers.Options) drivers.Options   // modifies the driver options
	Inventory func(agent.Inventory) agent.Inventory   // wraps the agent's view of stored objects
	Limits    func(cyborgrpc.Limits) cyborgrpc.Limits // modifies the version caps of every RPC client
	Objects   func(cyborg.Objects) cyborg.Objects     // wraps the result of [Services.Objects]
}

func applyWrapper[T any](hook func(T) T, part T) T {
	if hook == nil {
		return part
	}
	return hook(part)
}
