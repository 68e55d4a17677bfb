package api

import (
	"context"
	"log/slog"
	"net/http"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/rpc"
)

// Store is the API's direct access to the database: all reads and a few writes.
type Store interface {
	Profiles
	Requests
	Devices
	Deployables
	Attributes
	History
}

// History records failed binds and operators' changes.
type History interface {
	ReportBindFailure(ctx context.Context, log *slog.Logger, attempt string, f store.BindFailure)
	AuditDeployable(ctx context.Context, deployable int64, e store.AuditEntry) error
}

// Profiles reads device profiles.
type Profiles interface {
	ProfilePage(ctx context.Context, p store.Page) ([]store.Profile, error)
	ProfileByUUID(ctx context.Context, id string) (store.Profile, error)
	ProfileByName(ctx context.Context, name string) (store.Profile, error)
}

// Requests reads accelerator requests.
type Requests interface {
	Requests(ctx context.Context, f store.RequestFilter) ([]arq.Request, error)
	RequestPage(ctx context.Context, project *string, p store.Page) ([]arq.Request, error)
	CountUnbound(ctx context.Context, project string) (int, error)
}

// Devices reads devices and sets their status.
type Devices interface {
	DeviceIDs(ctx context.Context, f store.DeviceFilter) ([]int64, error)
	DevicesByID(ctx context.Context, ids []int64) ([]cyborg.DeviceRow, error)
	DeviceByUUID(ctx context.Context, id string) (cyborg.DeviceRow, error)
	// SetDeviceStatusAs sets a device's status, audits a change, and returns the deployables that the change unpublished.
	SetDeviceStatusAs(ctx context.Context, actor, id, status string) (withdrawn []reconcile.Claim, err error)
}

// Deployables reads deployables.
type Deployables interface {
	DeployableIDs(ctx context.Context, f store.DeployableFilter) ([]int64, error)
	DeployablesByID(ctx context.Context, ids []int64) ([]store.Deployable, error)
	DeployableByUUID(ctx context.Context, id string) (store.Deployable, error)
}

// Attributes reads and writes attributes of deployables.
type Attributes interface {
	AttributePage(ctx context.Context, deployable *int64, p store.Page) ([]store.Attribute, error)
	AttributeByUUID(ctx context.Context, id string) (store.Attribute, error)
	CreateAttribute(ctx context.Context, a store.Attribute) (store.Attribute, error)
	DeleteAttribute(ctx context.Context, id string) error
}

// Conductor performs the writes that the API delegates to the conductor. ctx holds the caller's request context
// ([rpc.WithRequest]).
type Conductor interface {
	// CreateProfile stores a profile and returns its UUID.
	CreateProfile(ctx context.Context, p store.Profile) (uuid string, err error)
	DeleteProfile(ctx context.Context, p store.Profile) error
	// CreateRequest stores one accelerator request and returns it.
	CreateRequest(ctx context.Context, n arq.New) (arq.Request, error)
	// ApplyPatches binds and unbinds in the order given.
	ApplyPatches(ctx context.Context, patches []Patch) error
}

// Teardown deletes requests in this process. Their operations on the compute host may finish later.
type Teardown interface {
	Delete(ctx context.Context, requests ...arq.Request) error
	// DeleteUnbound refuses a request that was bound since it was read, with a *[store.BoundError].
	DeleteUnbound(ctx context.Context, requests ...arq.Request) error
}

// Rebinds decides whether Nova has abandoned the ARQs of an instance that it binds again.
type Rebinds interface {
	// CheckRebind returns nil if all the ARQs may be released, and otherwise the reason to keep them.
	CheckRebind(ctx context.Context, instance string, earlier []arq.Request) error
}

// Inventories updates Placement after a device's status has changed. If the status change unpublished any deployables,
// Inventories publishes them again.
type Inventories interface {
	ApplyDeviceChange(ctx context.Context, device string, withdrawn []reconcile.Claim) error
}

// Programmer asks a host's agent to load an image onto a deployable, and waits for completion.
type Programmer interface {
	Program(ctx context.Context, d store.Deployable, image string) error
}

// Authenticator identifies the caller. [ErrUnauthorized] is answered with 401,
// any other error with 503.
type Authenticator interface {
	Authenticate(r *http.Request) (Caller, error)
}

// Caller is the authenticated sender of a request.
type Caller struct {
	// Context travels with every RPC; its RequestID and GlobalRequestID are
	// filled in by the handler.
	Context rpc.RequestContext
	// Service is set if the request has a valid service token, meaning that another service (Nova) sent it on the
	// user's behalf.
	Service bool
	// ServiceUser is the read-only identity of the service token, or nil. Policy rules see it even if Service is false.
	ServiceUser *rpc.RequestContext
}
