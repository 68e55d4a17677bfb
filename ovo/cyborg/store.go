package cyborg

import "context"

// DeviceReader reads devices for [DeviceLists].
type DeviceReader interface {
	// DevicesByHostname returns the devices of one compute host in id order, or no rows if the host is unknown.
	DevicesByHostname(ctx context.Context, hostname string) ([]DeviceRow, error)
}

// ControlpathIDReader reads control paths for [ControlpathIDLists].
type ControlpathIDReader interface {
	// ControlpathIDsByHostname returns the control paths of the devices of one host in id order.
	ControlpathIDsByHostname(ctx context.Context, hostname string) ([]ControlpathIDRow, error)
}

// DeployableReader reads deployables for [DeployableLists].
type DeployableReader interface {
	// DeployablesByHostname returns the deployables of the devices of one host in id order.
	DeployablesByHostname(ctx context.Context, hostname string) ([]DeployableRow, error)
}

// AttachHandleReader reads attach handles for [AttachHandleLists].
type AttachHandleReader interface {
	// AttachHandlesByHostname returns the attach handles of the deployables of one host in id order.
	AttachHandlesByHostname(ctx context.Context, hostname string) ([]AttachHandleRow, error)
	// ReferencedAttachHandlesByHostname returns the host's attach handles that are referenced by an ARQ in any state.
	ReferencedAttachHandlesByHostname(ctx context.Context, hostname string) ([]AttachHandleRow, error)
}

// AttachInfoUpdater rewrites the metadata of one attach handle for [AttachHandles].
type AttachInfoUpdater interface {
	// UpdateAttachInfo atomically replaces the attach_info of a handle. The handle must still match u.Expected. If
	// u.RequireUnallocated is set, the handle must also be free. If either check fails, nothing is written and the
	// error is a [*StaleHandleError]. An unknown handle causes a [*HandleNotFoundError].
	//
	// The handle's uuid, ids and in_use never change. The write is skipped if attach_info already has the new value.
	UpdateAttachInfo(ctx context.Context, u AttachInfoUpdate) (*AttachHandleRow, error)
}

// CleanupKeeper is an optional interface of a [Store] that tracks the life cycle of NVMe devices for [DeviceCleanups].
// An invalid transition writes nothing and returns a [*CleanupError].
type CleanupKeeper interface {
	BeginCleanup(ctx context.Context, device, attempt string) error
	FinishCleanup(ctx context.Context, device, attempt string, outcome DeviceState, reason string) error
	ReleaseCleanup(ctx context.Context, device, attempt string) error
	DoubtDevice(ctx context.Context, device, reason string) error
}

// Store combines the interfaces that the remotable methods need to run locally, in the conductor. Code that uses a
// single method can depend on that method's interface instead.
type Store interface {
	DeviceReader
	ControlpathIDReader
	DeployableReader
	AttachHandleReader
	AttachInfoUpdater
}

// AttachInfoUpdate is a compare-and-swap update of an attach handle's metadata.
type AttachInfoUpdate struct {
	UUID       string            // attach handle UUID
	Expected   HandleExpectation // the state that the caller read
	AttachInfo string            // the new value
	// RequireUnallocated makes the update fail if the handle is allocated. Set it when the update changes the handle's
	// managed mode.
	RequireUnallocated bool
}

// HandleExpectation is the state of an attach handle and its topology at the time the caller read them. A handle counts
// as allocated if InUse or Referenced is true.
type HandleExpectation struct {
	DeployableID   int64
	DeployableName string
	ControlpathID  int64
	CpidInfo       string // compared byte for byte
	DeviceID       int64
	Hostname       string
	AttachType     string
	AttachInfo     string // compared byte for byte
	InUse          bool
	Referenced     bool // an ARQ references the handle
}
