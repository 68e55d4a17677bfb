package conductor

import (
	"context"
	"errors"
	"slices"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/reconcile"
)

// prepareReservation is the operation that reserves an NVMe device. It does not call the host.
func (m *Manager) prepareReservation(ctx context.Context, r arq.Request) (hostCall, error) {
	return nil, m.reserveDrive(ctx, r)
}

// reserveDrive reserves the whole Placement inventory of an NVMe device during a bind. This keeps the device
// unschedulable after its guest leaves.
//
// To avoid writing stale state, reserveDrive reads Placement first and the database row second. After a conflict it
// rereads the row. It is not an error if another writer takes over the deployable: that writer has seen the bind and
// writes the correct inventory.
func (m *Manager) reserveDrive(ctx context.Context, r arq.Request) error {
	_, host, err := m.cfg.Store.Device(ctx, r.Device.UUID)
	if err != nil {
		return err
	}
	tree, err := m.cfg.Placement.Tree(ctx, host)
	if err != nil {
		return err
	}
	refresh := func(ctx context.Context) (reconcile.ProviderState, error) { return m.readReservation(ctx, r) }
	state, err := refresh(ctx)
	if err == nil {
		if at := slices.IndexFunc(tree.Providers, func(q reconcile.Provider) bool { return q.UUID == state.UUID }); at >= 0 {
			state.Known, state.Generation = true, tree.Providers[at].Generation
		}
		state.Parent, state.Refresh = tree.Root, refresh
		_, err = m.cfg.Placement.Reserve(ctx, state)
	}
	if errors.Is(err, reconcile.ErrStale) {
		return nil
	}
	return err
}

// readReservation returns the Placement inventory that the deployable of a started bind should have. It returns
// [reconcile.ErrStale] if another writer has claimed the deployable.
func (m *Manager) readReservation(ctx context.Context, r arq.Request) (reconcile.ProviderState, error) {
	d, _, err := m.cfg.Store.Device(ctx, r.Device.UUID)
	if err != nil {
		return reconcile.ProviderState{}, err
	}
	at := slices.IndexFunc(d.Deployables, func(p reconcile.Deployable) bool { return p.ID == r.DeployableID })
	if at < 0 || d.State != reconcile.StateAllocated {
		return reconcile.ProviderState{}, reconcile.ErrStale
	}
	p := &d.Deployables[at]
	if p.Offer != "" || !p.UpdatedAt.Equal(r.UpdatedAt) {
		return reconcile.ProviderState{}, reconcile.ErrStale
	}
	total, reserved := reconcile.DesiredReserved(&d, p, true, 0)
	return reconcile.ProviderState{UUID: reconcile.ProviderUUID(p.Name), Name: p.Name, Class: p.Class(), Total: total, Reserved: reserved}, nil
}
