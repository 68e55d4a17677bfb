package ownership

import (
	"context"

	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/reconcile/placement"
)

// Publisher is a Placement client that reserves conflicting units as part of each inventory write. Otherwise a new,
// cleaned or enabled device with a conflict would be schedulable until [Tracker.UpdateConflicts] runs.
type Publisher struct {
	*placement.Client
	tracker *Tracker
}

// Publisher returns the client that reports and device updates should write with.
func (t *Tracker) Publisher() Publisher { return Publisher{t.cfg.Placement, t} }

// Sync implements [reconcile.Placement].
func (p Publisher) Sync(ctx context.Context, s reconcile.ProviderState) (int, error) {
	return p.Client.Sync(ctx, p.prepareWrite(ctx, s))
}

// Reserve implements [reconcile.Placement].
func (p Publisher) Reserve(ctx context.Context, s reconcile.ProviderState) (int, error) {
	return p.Client.Reserve(ctx, p.prepareWrite(ctx, s))
}

// prepareWrite makes an inventory write reserve the conflicting units. This also applies to retries of the write.
func (p Publisher) prepareWrite(ctx context.Context, s reconcile.ProviderState) reconcile.ProviderState {
	first := p.addConflicts(ctx, s)
	first.Refresh = func(ctx context.Context) (next reconcile.ProviderState, err error) {
		next = s
		if s.Refresh != nil {
			if next, err = s.Refresh(ctx); err != nil {
				return next, err
			}
		}
		return p.addConflicts(ctx, next), nil
	}
	return first
}

// addConflicts adds the conflicting units to the reservation in s. On failure it returns s unchanged. That is safe,
// because the store refuses conflicting binds anyway.
func (p Publisher) addConflicts(ctx context.Context, s reconcile.ProviderState) reconcile.ProviderState {
	if s.Reserved >= s.Total {
		return s
	}
	device, host, err := p.tracker.cfg.Store.FindConflictCandidate(ctx, s.Name)
	if err == nil && host != "" {
		err = p.tracker.withHost(ctx, host, func(cache *hostCache) error {
			v, err := p.tracker.readHost(ctx, host, cache)
			if err != nil || v.conflicts[s.UUID] == 0 {
				return err
			}
			return p.raiseReservation(ctx, &s, device, v)
		})
	}
	if err != nil && ctx.Err() == nil {
		p.tracker.log.WarnContext(ctx, "cannot reserve conflicting units before publishing them; will retry", "provider", s.UUID, "error", err)
	}
	return s
}

// raiseReservation increases the reservation in s. It first records the extra units in the database, so that they are
// not mistaken for an operator's manual reservation.
func (p Publisher) raiseReservation(ctx context.Context, s *reconcile.ProviderState, device string, v *hostView) error {
	have, err := p.Reservation(ctx, s.UUID, s.Class)
	if err != nil {
		return err
	}
	if s.KeepReserved && have.Total == 0 {
		if hasOtherClass, err := p.HasInventory(ctx, s.UUID); err != nil || hasOtherClass {
			return err // the resource class is changing, and the write copies the old class's reservation
		}
	}
	w, planned := v.usage.Withholdings[s.UUID], s.Reservation(have.Reserved)
	next, reserved := reconcile.Withholding{Units: w.Units, Manual: w.Manual}.Next(v.conflicts[s.UUID], s.Total, planned, s.Reserved)
	if reserved <= planned {
		return nil
	}
	w.Provider, w.Device, w.Units, w.Manual = s.UUID, device, max(w.Units, next.Units), next.Manual
	if _, err := p.tracker.cfg.Store.SaveWithholding(ctx, w); err != nil {
		return err
	}
	s.Reserved, s.KeepReserved = reserved, false
	return nil
}
