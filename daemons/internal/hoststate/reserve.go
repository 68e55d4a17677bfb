package hoststate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/reconcile/placement"
)

// maxAttempts limits the writes to a provider that other writers keep changing.
const maxAttempts = 10

// Reserver makes devices unschedulable without waiting for a report. It never lowers a reservation.
type Reserver struct {
	Store     *store.Store
	Placement *placement.Client
}

// ReserveHost reserves the suspended devices of a host.
func (r Reserver) ReserveHost(ctx context.Context, host string) error {
	inventory, err := r.Store.Inventory(ctx, host)
	if err != nil {
		return err
	}
	for _, d := range slices.DeleteFunc(inventory.Devices, func(d reconcile.Device) bool { return !d.Suspended }) {
		for i := range d.Deployables {
			if err := r.ReserveDeployable(ctx, d.UUID, &d.Deployables[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// ReserveDeployable reserves all units of a deployable if the current state of its device requires that.
func (r Reserver) ReserveDeployable(ctx context.Context, device string, p *reconcile.Deployable) error {
	for attempt := 1; ; attempt++ {
		err := r.tryReserve(ctx, device, p)
		if _, isRemoved := errors.AsType[*arq.NotFoundError](err); err == nil || isRemoved {
			return nil
		}
		if !placement.IsConflict(err) || attempt == maxAttempts {
			return fmt.Errorf("reserve provider %q: %w", p.Name, err)
		}
	}
}

// tryReserve reads the provider before the device, so that a concurrent resume causes a conflict. It also writes an
// unchanged value, so that a writer with an older view of the device gets a conflict.
func (r Reserver) tryReserve(ctx context.Context, device string, p *reconcile.Deployable) error {
	have, err := r.Placement.Reservation(ctx, cmp.Or(p.Offer, reconcile.ProviderUUID(p.Name)), p.Class())
	if err != nil || have.Total == 0 {
		return err
	}
	d, _, err := r.Store.Device(ctx, device)
	if err != nil {
		return err
	}
	if total, reserved := reconcile.DesiredReserved(&d, p, true, 0); reserved < total {
		return nil
	}
	return r.Placement.SetReserved(ctx, have, have.Total)
}
