package conductor

import (
	"context"

	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/messaging"
	"github.com/go-cyborg/cyborg/rpc"
)

// On is a daemon whose sub-commands find the agents on this bus.
func On(bus rpc.Transport) Daemon {
	return Daemon{bus: func(*config.Config) (messaging.Bus, error) { return lasting{bus}, nil }}
}

// lasting is a bus that outlives a sub-command.
type lasting struct{ rpc.Transport }

func (lasting) Close(context.Context) error { return nil }
