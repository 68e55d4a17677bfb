package main

import (
	"context"

	"github.com/go-cyborg/cyborg/ovo"
)

// DeviceList is a list of devices.
//
// Version 1.0 has the method get_by_hostname and contains Device objects of version 1.0.
type DeviceList struct {
	ovo.List[Device]
	Object
}

// DeviceLists holds the remotable methods of [DeviceList].
type DeviceLists struct {
	// GetByHostname returns the devices of one compute host, or an empty list if the host is unknown.
	GetByHostname func(ctx context.Context, hostname string) (*DeviceList, error) `ovo:"get_by_hostname(cls, context, hostname)"`
}

func localDeviceLists(db Store) DeviceLists {
	return DeviceLists{GetByHostname: func(ctx context.Context, hostname string) (*DeviceList, error) {
		devices, err := db.DevicesByHostname(ctx, hostname)
		if err != nil {
			return nil, err
		}
		return ovo.ListOf[DeviceList](devices), nil
	}}
}

func deviceListClass() *ovo.Class {
	return ovo.NewClass[DeviceList]("DeviceList", ovo.History{ovo.V("1.0", ovo.Part("objects", "1.0"))}, ovo.Methods[DeviceLists]())
}
