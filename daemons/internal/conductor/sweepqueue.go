package conductor

import (
	"context"
	"slices"

	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile"
)

// omitQueuedCleanups returns pending without the cards that only wait for another card's command. If a queue is stuck, the
// card at its head still becomes overdue.
func (m *Manager) omitQueuedCleanups(ctx context.Context, pending []store.PendingCleanup) ([]store.PendingCleanup, error) {
	wasBusy := m.busyHosts // covers the moment between two commands
	m.busyHosts = map[string]bool{}
	for _, d := range pending {
		if store.IsCleanedInTurn(d.Type) && d.State == reconcile.StateCleaning {
			m.busyHosts[d.Host] = true
		}
	}
	isBehindCommand := func(d store.PendingCleanup) bool {
		isHostBusy := m.busyHosts[d.Host] || wasBusy[d.Host]
		return isHostBusy && store.IsCleanedInTurn(d.Type) && d.State == reconcile.StatePendingCleaning
	}
	if !slices.ContainsFunc(pending, isBehindCommand) {
		return pending, nil
	}
	blocked, err := m.cfg.Store.BlockedCleanups(ctx)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Clone(pending), func(d store.PendingCleanup) bool {
		return isBehindCommand(d) && !slices.Contains(blocked, d.UUID)
	}), nil
}
