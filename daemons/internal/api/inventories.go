package api

import (
	"context"
	"errors"
	"slices"

	"github.com/go-cyborg/cyborg/reconcile"
)

// DeviceOffers is the part of the store that [DeviceInventories] uses. It reads a device with its deployables, handles
// and host. It also republishes deployables, unless another writer has changed them.
type DeviceOffers interface {
	Device(ctx context.Context, id string) (d reconcile.Device, host string, err error)
	Offer(ctx context.Context, claims []reconcile.Claim) (lost []reconcile.Claim, err error)
}

// Reserver writes the inventory of one provider.
type Reserver interface {
	Reserve(ctx context.Context, p reconcile.ProviderState) (generation int, err error)
}

// DeviceInventories implements [Inventories]. It writes the Placement inventory of published deployables, and of
// deployables that this status change unpublished.
//
// All other deployables stay reserved, because a report is updating them or their device is missing. A device that
// needs cleanup stays unpublished.
type DeviceInventories struct {
	Devices   DeviceOffers
	Placement Reserver
}

// SyncDevice writes the inventories of a device. It is idempotent.
func (i DeviceInventories) SyncDevice(ctx context.Context, device string, withdrawn []reconcile.Claim) error {
	d, _, err := i.Devices.Device(ctx, device)
	if err != nil {
		return err
	}
	var written []reconcile.Claim
	for n := range d.Deployables {
		id := d.Deployables[n].ID
		state, claim, err := providerState(&d, id, withdrawn)
		if err == nil {
			state.Refresh = func(ctx context.Context) (reconcile.ProviderState, error) {
				return i.refresh(ctx, device, id, withdrawn)
			}
			_, err = i.Placement.Reserve(ctx, state)
		}
		switch {
		case errors.Is(err, reconcile.ErrStale): // another writer has claimed the deployable
		case err != nil:
			return err
		case claim != nil:
			written = append(written, *claim)
		}
	}
	if !reconcile.Offered(&d, true) {
		return nil
	}
	_, err = i.Devices.Offer(ctx, written) // if a report has taken over a deployable, that report publishes it
	return err
}

// refresh reads the rows again after another process wrote the provider: the status
// may have changed, or a report may have taken the deployable over.
func (i DeviceInventories) refresh(ctx context.Context, device string, deployable int64, withdrawn []reconcile.Claim) (reconcile.ProviderState, error) {
	d, _, err := i.Devices.Device(ctx, device)
	if err != nil {
		return reconcile.ProviderState{}, err
	}
	state, _, err := providerState(&d, deployable, withdrawn)
	return state, err
}

// providerState returns the desired state of a deployable's resource provider. If this status change unpublished the
// deployable and still has the right to republish it (a claim), providerState also returns the claim. For any other
// unpublished deployable, it returns [reconcile.ErrStale].
//
// A deployable can have more handles than num_accelerators. Guests hold the extra handles, but the agent no longer
// reports them.
func providerState(d *reconcile.Device, deployable int64, withdrawn []reconcile.Claim) (reconcile.ProviderState, *reconcile.Claim, error) {
	at := slices.IndexFunc(d.Deployables, func(p reconcile.Deployable) bool { return p.ID == deployable })
	if at < 0 {
		return reconcile.ProviderState{}, nil, reconcile.ErrStale
	}
	p := &d.Deployables[at]
	provider := p.Offer
	var claim *reconcile.Claim
	if provider == "" {
		i := slices.IndexFunc(withdrawn, func(c reconcile.Claim) bool { return c.ID == p.ID && c.UpdatedAt.Equal(p.UpdatedAt) })
		if i < 0 {
			return reconcile.ProviderState{}, nil, reconcile.ErrStale
		}
		claim, provider = &withdrawn[i], withdrawn[i].Offer
	}
	total, reserved := reconcile.DesiredReserved(d, p, true, max(0, len(p.Handles)-p.NumAccelerators))
	return reconcile.ProviderState{
		UUID: provider, Name: p.Name, Known: true, Class: p.Class(), Total: total, Reserved: reserved, SameTraits: true,
	}, claim, nil
}
