package conductor

import (
	"context"
	"slices"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile"
)

// begunCleanups holds the cards that take turns and are in the state cleaning, by host and UUID.
type begunCleanups map[string]map[string]begunCleanup

// begunCleanup dates one card's cleanup. Several interrupted cleanups keep their state, but resume one at a time.
type begunCleanup struct {
	beganAt     time.Time
	waitedUntil time.Time // the end of the last cleanup that this one may have waited for; zero if there is none
}

// advance returns the cleanups that have begun according to a new sweep.
func (b begunCleanups) advance(pending []store.PendingCleanup, now time.Time) begunCleanups {
	next := begunCleanups{}
	for _, d := range pending {
		hasBegun := d.State == reconcile.StateCleaning && d.Since != nil
		if !hasBegun || !store.IsCleanedInTurn(d.Type) {
			continue
		}
		if next[d.Host] == nil {
			next[d.Host] = map[string]begunCleanup{}
		}
		next[d.Host][d.UUID] = begunCleanup{beganAt: *d.Since, waitedUntil: b[d.Host][d.UUID].waitedUntil}
	}
	for host, cards := range b {
		for device, cleanup := range cards {
			if _, continues := next[host][device]; !continues {
				next.noteEnd(host, cleanup, now)
			}
		}
	}
	return next
}

// noteEnd passes the turn of an ended cleanup on. A much later cleanup does not count, or a busy host would hide a stuck card.
func (b begunCleanups) noteEnd(host string, ended begunCleanup, now time.Time) {
	for device, cleanup := range b[host] {
		if ended.beganAt.Sub(cleanup.beganAt) < overdueAfter {
			cleanup.waitedUntil = now
			b[host][device] = cleanup
		}
	}
}

// omitQueuedCleanups returns pending without the cards that only wait for another card's command, or did so within the last
// hour. If a queue is stuck, the card at its head still becomes overdue.
func (m *Manager) omitQueuedCleanups(ctx context.Context, pending []store.PendingCleanup) ([]store.PendingCleanup, error) {
	now := m.now()
	previous := m.begun // covers the moment between two commands
	m.begun = previous.advance(pending, now)
	pending = slices.DeleteFunc(slices.Clone(pending), func(d store.PendingCleanup) bool {
		return now.Sub(m.begun[d.Host][d.UUID].waitedUntil) < overdueAfter
	})
	isBehindCommand := func(d store.PendingCleanup) bool {
		isHostBusy := len(m.begun[d.Host]) > 0 || len(previous[d.Host]) > 0
		return isHostBusy && store.IsCleanedInTurn(d.Type) && d.State == reconcile.StatePendingCleaning
	}
	if !slices.ContainsFunc(pending, isBehindCommand) {
		return pending, nil
	}
	blocked, err := m.cfg.Store.BlockedCleanups(ctx)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(pending, func(d store.PendingCleanup) bool {
		return isBehindCommand(d) && !slices.Contains(blocked, d.UUID)
	}), nil
}
