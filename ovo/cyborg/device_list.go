package cyborg

import (
	"context"

	"github.com/go-cyborg/cyborg/ovo"
)

// DeviceList is a list of devices.
//
// Version 1.0 has the method get_by_hostname. Its members are Device objects of version 1.5.
type DeviceList struct {
	ovo.List[Device]
	Object
}

// DeviceLists holds the remotable methods of [DeviceList].
type DeviceLists struct {
	// GetByHostname returns the devices of one compute host, or an empty list if the host is unknown. It has no side
	// effects.
	GetByHostname func(ctx context.Context, hostname string) (*DeviceList, error) `ovo:"get_by_hostname(cls, context, hostname)" reads:"only"`
}

func localDeviceLists(db DeviceReader) DeviceLists {
	return DeviceLists{GetByHostname: func(ctx context.Context, hostname string) (*DeviceList, error) {
		rows, err := db.DevicesByHostname(ctx, hostname)
		if err != nil {
			return nil, err
		}
		return ovo.ListOf[DeviceList](fromRows(rows, deviceFromRow)), nil
	}}
}

// deviceListClass declares the DeviceList class. It sets the version of the devices with [ovo.Part], so that the
// caller's manifest takes precedence. Using [ovo.Members] would override the manifest, as Python's child_versions does.
func deviceListClass() *ovo.Class {
	return ovo.NewClass[DeviceList](NameDeviceList,
		ovo.History{ovo.V("1.0", ovo.Part("objects", "1.5"))}, ovo.Methods[DeviceLists]())
}

func fromRows[R, O any](rows []R, one func(R) *O) []*O {
	objects := make([]*O, len(rows))
	for i, r := range rows {
		objects[i] = one(r)
	}
	return objects
}
