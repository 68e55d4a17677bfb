package capacity

import (
	"context"
	"fmt"
	"slices"

	"github.com/go-cyborg/cyborg/reconcile"
)

// Sync implements [reconcile.Placement]. The write includes the withheld units, so that a new, cleaned or returning device
// is not schedulable until the next [Writer.SyncHost].
func (w *Writer) Sync(ctx context.Context, s reconcile.ProviderState) (int, error) {
	s, err := w.prepareWrite(ctx, s)
	if err != nil {
		return 0, err
	}
	return w.cfg.Placement.Sync(ctx, s)
}

// Reserve implements [reconcile.Placement].
func (w *Writer) Reserve(ctx context.Context, s reconcile.ProviderState) (int, error) {
	s, err := w.prepareWrite(ctx, s)
	if err != nil {
		return 0, err
	}
	return w.cfg.Placement.Reserve(ctx, s)
}

// prepareWrite adds the withheld units to a write and to its retries.
func (w *Writer) prepareWrite(ctx context.Context, s reconcile.ProviderState) (reconcile.ProviderState, error) {
	first, err := w.addWithheld(ctx, s)
	first.Refresh = func(ctx context.Context) (next reconcile.ProviderState, err error) {
		next = s
		if s.Refresh != nil {
			if next, err = s.Refresh(ctx); err != nil {
				return next, err
			}
		}
		return w.addWithheld(ctx, next)
	}
	return first, err
}

// addWithheld fails if it cannot read the evidence, because the bare state could lower a reservation.
func (w *Writer) addWithheld(ctx context.Context, s reconcile.ProviderState) (reconcile.ProviderState, error) {
	if s.Reserved >= s.Total {
		return s, nil
	}
	host, err := w.cfg.Store.FindUsedHost(ctx, s.Name)
	if err == nil && host != "" {
		err = w.withHost(ctx, host, func(cache *hostCache) error {
			run := w.newHostSync(host, Options{}, cache)
			run.publishing = s.UUID
			providers, err := run.assess(ctx)
			if err != nil {
				return err
			}
			i := slices.IndexFunc(providers, func(c *reconcile.Capacity) bool { return c.Provider == s.UUID })
			if i < 0 || providers[i].Withholding.Units == 0 {
				return nil
			}
			return run.raiseReservation(ctx, &s, providers[i])
		})
	}
	if err != nil {
		return s, fmt.Errorf("count the units that cannot be bound: %w", err)
	}
	return s, nil
}

// raiseReservation increases the reservation in state, after recording the extra units.
func (s *hostSync) raiseReservation(ctx context.Context, state *reconcile.ProviderState, c *reconcile.Capacity) error {
	have, err := s.cfg.Placement.Reservation(ctx, state.UUID, state.Class)
	if err != nil {
		return err
	}
	if state.KeepReserved && have.Total == 0 {
		if hasOtherClass, err := s.HasInventory(ctx, state.UUID); err != nil || hasOtherClass {
			return err // the resource class is changing, and the write copies the old class's reservation
		}
	}
	planned := state.Reservation(have.Reserved) // what the report would write by itself, with the manual units
	stored := s.facts.Withholdings[state.UUID]
	next, reserved := stored.Next(c.Withholding.Units, state.Total, planned, state.Reserved)
	if reserved <= planned {
		return nil
	}

	record := s.rows.Withholdings[state.UUID]
	record.Provider = state.UUID
	record.Device = c.Device.UUID
	record.Units = max(record.Units, next.Units) // explains both the old and the new reservation
	record.Manual = next.Manual
	if _, err := s.cfg.Store.SaveWithholding(ctx, record); err != nil {
		return err
	}
	state.Reserved = reserved
	state.KeepReserved = false // reserved includes the manual units
	return nil
}
