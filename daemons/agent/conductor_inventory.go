package agent

import (
	"context"
	"errors"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
)

// Inventory gives the agent access to a host's stored state. Each read returns a whole collection, so the number of
// calls does not depend on the number of devices.
type Inventory interface {
	Devices(ctx context.Context, hostname string) (*cyborg.DeviceList, error)
	ControlpathIDs(ctx context.Context, hostname string) (*cyborg.ControlpathIDList, error)
	Deployables(ctx context.Context, hostname string) (*cyborg.DeployableList, error)
	AttachHandles(ctx context.Context, hostname string) (handles, referenced *cyborg.AttachHandleList, err error)
	// UpdateAttachInfo updates a handle; see [cyborg.AttachHandles]. If the handle was changed or deleted after it was
	// read, the error is a *[cyborg.StaleHandleError] or a *[cyborg.HandleNotFoundError].
	UpdateAttachInfo(ctx context.Context, u cyborg.AttachInfoUpdate) (*cyborg.AttachHandle, error)
}

// RemoteInventory returns an [Inventory] that uses the remotable methods of objects.
func RemoteInventory(objects cyborg.Objects) Inventory { return remoteInventory{objects} }

type remoteInventory struct{ objects cyborg.Objects }

func (r remoteInventory) Devices(ctx context.Context, hostname string) (*cyborg.DeviceList, error) {
	return r.objects.DeviceList.GetByHostname(ctx, hostname)
}

func (r remoteInventory) ControlpathIDs(ctx context.Context, hostname string) (*cyborg.ControlpathIDList, error) {
	return r.objects.ControlpathIDList.GetByHostname(ctx, hostname)
}

func (r remoteInventory) Deployables(ctx context.Context, hostname string) (*cyborg.DeployableList, error) {
	return r.objects.DeployableList.GetByHostname(ctx, hostname)
}

func (r remoteInventory) AttachHandles(ctx context.Context, hostname string) (handles, referenced *cyborg.AttachHandleList, err error) {
	if handles, err = r.objects.AttachHandleList.GetByHostname(ctx, hostname); err != nil {
		return nil, nil, err
	}
	referenced, err = r.objects.AttachHandleList.GetReferencedByHostname(ctx, hostname)
	return handles, referenced, err
}

func (r remoteInventory) UpdateAttachInfo(ctx context.Context, u cyborg.AttachInfoUpdate) (*cyborg.AttachHandle, error) {
	h, err := r.objects.AttachHandle.UpdateAttachInfo(ctx, u.UUID, u.Expected.Dict(), u.AttachInfo, u.RequireUnallocated)
	if _, ok := errors.AsType[*arq.NotFoundError](err); ok {
		return nil, &cyborg.HandleNotFoundError{UUID: u.UUID}
	}
	return h, err
}
