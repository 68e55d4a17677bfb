package cyborg

import "github.com/go-cyborg/cyborg/ovo"

// DriverAttachHandle is an attach handle as a driver reports it. The attach type can be any string, whereas
// [AttachHandle] uses an enum. The class version is 1.0.
type DriverAttachHandle struct {
	Object
	AttachType ovo.Field[string] `ovo:"attach_type"`
	AttachInfo ovo.Field[string] `ovo:"attach_info"` // JSON; Python identifies the handle by the exact bytes
	InUse      ovo.Field[bool]   `ovo:"in_use,default=False"`
}

func driverAttachHandleClass() *ovo.Class {
	return ovo.NewClass[DriverAttachHandle]("DriverAttachHandle", ovo.History{ovo.V("1.0")})
}
