package api

import (
	"context"

	"github.com/go-cyborg/cyborg/daemons/internal/api"
	"github.com/go-cyborg/cyborg/daemons/internal/ownership"
	"github.com/go-cyborg/cyborg/reconcile"
)

// conflictInventories wraps [api.Inventories]. After a device is enabled or disabled, the wrapper also updates the
// Placement reservations that keep conflicting devices from being used together.
type conflictInventories struct {
	api.Inventories
	tracker *ownership.Tracker
}

// SyncDevice implements [api.Inventories].
func (i conflictInventories) SyncDevice(ctx context.Context, device string, withdrawn []reconcile.Claim) error {
	if err := i.Inventories.SyncDevice(ctx, device, withdrawn); err != nil {
		return err
	}
	return i.tracker.UpdateDeviceConflicts(ctx, device)
}
