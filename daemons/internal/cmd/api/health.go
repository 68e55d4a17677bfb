package api

import (
	"context"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/service"
)

// Readiness conditions. Read requests work without the message bus.
const (
	conditionDatabase = "database"
	conditionBus      = "message bus"
	conditionPolicy   = "policy"
)

const (
	healthInterval = 15 * time.Second
	healthTimeout  = 10 * time.Second // timeout of one check
)

// health periodically checks the database, the message bus and the policy. Keystone is not polled; its outages appear
// in the log.
type health struct {
	readiness *service.Readiness
	database  func(context.Context) error
	bus       func() error
	policy    func() error
}

func newHealth(p *service.Process, database func(context.Context) error, bus, policy func() error) *health {
	p.Readiness.Require(conditionDatabase)
	p.Readiness.Watch(conditionBus, conditionPolicy)
	return &health{readiness: p.Readiness, database: database, bus: bus, policy: policy}
}

func (h *health) run(ctx context.Context) error {
	ticker := time.NewTicker(healthInterval)
	defer ticker.Stop()
	for {
		look, cancel := context.WithTimeout(ctx, healthTimeout)
		err := h.database(look)
		cancel()
		if ctx.Err() == nil {
			h.readiness.Set(conditionPolicy, h.policy())
			h.readiness.Set(conditionDatabase, err)
			h.readiness.Set(conditionBus, h.bus())
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}
