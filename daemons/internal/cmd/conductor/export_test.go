package conductor

import (
	"context"

	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/messaging"
	"github.com/go-cyborg/cyborg/rpc"
)

// On returns a daemon whose sub-commands reach the agents through bus.
func On(bus rpc.Transport) Daemon {
	return Daemon{bus: func(*config.Config) (messaging.Bus, error) { return sharedBus{bus}, nil }}
}

// sharedBus is a bus whose Close does nothing, so that several commands can use it.
type sharedBus struct{ rpc.Transport }

func (sharedBus) Close(context.Context) error { return nil }
