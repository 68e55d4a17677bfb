package api

import (
	"context"

	"github.com/go-cyborg/cyborg/daemons/internal/api"
	"github.com/go-cyborg/cyborg/daemons/internal/ownership"
	"github.com/go-cyborg/cyborg/reconcile"
)

// conflictInventories verifies the reservation of conflicting units after a device is enabled or disabled.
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
