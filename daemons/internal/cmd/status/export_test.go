package status

import (
	"context"

	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/messaging"
	"github.com/go-cyborg/cyborg/rpc"
)

// On returns a copy of p that reaches the conductors through bus.
func (p Program) On(bus rpc.Transport) Program {
	p.bus = func(*config.Config) (messaging.Bus, error) { return sharedBus{bus}, nil }
	return p
}

// sharedBus is a bus whose Close does nothing, so that several checks can use it.
type sharedBus struct{ rpc.Transport }

func (sharedBus) Close(context.Context) error { return nil }
