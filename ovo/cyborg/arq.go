package cyborg

import "github.com/go-cyborg/cyborg/ovo"

// ARQState is the state of an accelerator request on the wire.
type ARQState string

// The ARQ states.
const (
	ARQInitial      ARQState = "Initial"
	ARQBindStarted  ARQState = "BindStarted"
	ARQBound        ARQState = "Bound"
	ARQUnbound      ARQState = "Unbound"
	ARQBindFailed   ARQState = "BindFailed"
	ARQUnbindFailed ARQState = "UnbindFailed" // exists on the wire only, never stored
	ARQDeleting     ARQState = "Deleting"
)

// Values lists the ARQ states.
func (ARQState) Values() ovo.Values {
	return ovo.OneOf(ARQInitial, ARQBindStarted, ARQBound, ARQUnbound, ARQBindFailed, ARQUnbindFailed, ARQDeleting)
}

// ARQ is an accelerator request.
//
// Version 1.1 added support for the v2 API. Version 1.2 allows any JSON type in attach_handle_info. For older peers,
// the keys managed, stateful and numa_node are removed and the other values become strings, as in Python's
// DictOfStrings.
type ARQ struct {
	Object
	ID                   ovo.Field[int64]         `ovo:"id"`
	UUID                 ovo.Field[string]        `ovo:"uuid,UUID"`
	State                ovo.Field[ARQState]      `ovo:"state,ARQState"`
	DeviceProfileName    ovo.Field[string]        `ovo:"device_profile_name"`
	DeviceProfileGroupID ovo.Field[int64]         `ovo:"device_profile_group_id"`
	Hostname             ovo.Null[string]         `ovo:"hostname"`
	DeviceRPUUID         ovo.Null[string]         `ovo:"device_rp_uuid"`
	InstanceUUID         ovo.Null[string]         `ovo:"instance_uuid"`
	ProjectID            ovo.Null[string]         `ovo:"project_id"`
	AttachHandleType     ovo.Null[string]         `ovo:"attach_handle_type"` // empty unless the ARQ is bound
	AttachHandleUUID     ovo.Null[string]         `ovo:"attach_handle_uuid"`
	AttachHandleInfo     ovo.Null[map[string]any] `ovo:"attach_handle_info"` // empty unless the ARQ is bound
}

func arqClass() *ovo.Class {
	return ovo.NewClass[ARQ]("ARQ", ovo.History{
		ovo.V("1.0"),
		ovo.V("1.1", ovo.SameFields()),
		ovo.V("1.2", ovo.Rewrites(stringifyAttachInfo)),
	})
}
