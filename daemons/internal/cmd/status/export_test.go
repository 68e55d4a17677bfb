package status

import (
	"context"

	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/messaging"
	"github.com/go-cyborg/cyborg/rpc"
)

// On is the program with its conductors on this bus.
func (p Program) On(bus rpc.Transport) Program {
	p.bus = func(*config.Config) (messaging.Bus, error) { return lasting{bus}, nil }
	return p
}

// lasting is a bus that outlives a check.
type lasting struct{ rpc.Transport }

func (lasting) Close(context.Context) error { return nil }
