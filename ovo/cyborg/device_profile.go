package cyborg

import "github.com/go-cyborg/cyborg/ovo"

// DeviceProfile is a named list of resource groups that users request.
//
// Version 1.1 added description.
type DeviceProfile struct {
	Object
	ID   ovo.Field[int64]  `ovo:"id"`
	UUID ovo.Field[string] `ovo:"uuid"` // declared as a plain string; other classes use the UUID type
	Name ovo.Field[string] `ovo:"name"`
	// Groups holds one dict per request group. Keys start with "resources:", "trait:" or "accel:", and values are
	// strings or null. Each group is an [*ovo.Dict] because key order matters: the first "resources:" key determines
	// how the group's requests are bound.
	Groups      ovo.Field[[]any] `ovo:"groups"`
	Description ovo.Null[string] `ovo:"description"`
}

func deviceProfileClass() *ovo.Class {
	return ovo.NewClass[DeviceProfile]("DeviceProfile",
		ovo.History{ovo.V("1.0"), ovo.V("1.1", ovo.Adds("description"))})
}
