package pool

import (
	"context"

	"github.com/go-cyborg/cyborg/nvme"
)

// readHealth returns nil if the drive does not answer. The previous verdict then stays in force.
func readHealth(ctx context.Context, t nvme.Transport) *nvme.Health {
	health, err := nvme.ReadHealth(ctx, t)
	if err != nil {
		return nil
	}
	return &health
}

// checkHealth returns the change that records a drive's health, and logs a new warning.
func (m *Manager) checkHealth(c *checkpoint, health *nvme.Health) change {
	next := *c
	next.stage(healthRead(health))
	if next.Warning != "" && next.Warning != c.Warning {
		m.log.Warn("nvme drive reports a health problem; it stays in service", "address", c.Address, "serial", c.Serial, "problem", next.Warning)
	}
	return healthRead(health)
}
