package messaging

import (
	"context"

	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/rpc"
)

// Bus is a transport owned by a command-line tool.
type Bus interface {
	rpc.Transport
	Close(ctx context.Context) error
}

// OpenBus is like [Open] without logging or metrics, for command-line tools.
func OpenBus(cfg *config.Config) (Bus, error) {
	bus, err := Open(cfg, nil, nil)
	if err != nil {
		return nil, err // avoid returning a typed nil pointer
	}
	return bus, nil
}
