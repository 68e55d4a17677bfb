package main

import (
	"context"
	"time"

	"github.com/go-cyborg/cyborg/ovo"
)

// Object holds the fields common to all objects. Embedded fields come last on the wire.
type Object struct {
	ovo.Base
	CreatedAt ovo.Null[time.Time] `ovo:"created_at"`
	UpdatedAt ovo.Null[time.Time] `ovo:"updated_at"`
}

// DeviceState is the cleanup state of a device.
type DeviceState string

// The device states.
const (
	Available DeviceState = "available"
	Cleaning  DeviceState = "cleaning"
	Error     DeviceState = "error"
)

// Values lists the device states.
func (DeviceState) Values() ovo.Values { return ovo.OneOf(Available, Cleaning, Error) }

// Device is an accelerator of one compute host.
//
// Version 1.0 has the method complete_cleaning.
type Device struct {
	Object
	UUID     ovo.Field[string]     `ovo:"uuid,UUID"`
	Hostname ovo.Field[string]     `ovo:"hostname"`
	State    ovo.Null[DeviceState] `ovo:"state"`
}

// Devices holds the remotable methods of [Device].
type Devices struct {
	// CompleteCleaning records the outcome in the device and the store, and reports whether the state changed.
	CompleteCleaning func(ctx context.Context, d *Device, outcome DeviceState) (bool, error) `ovo:"complete_cleaning(self, outcome)"`
}

func localDevices(db Store) Devices {
	return Devices{CompleteCleaning: func(ctx context.Context, d *Device, outcome DeviceState) (bool, error) {
		moved := d.State.Value() != outcome
		d.State.Set(outcome)
		return moved, db.SetState(ctx, d.UUID.Value(), outcome)
	}}
}

func deviceClass() *ovo.Class {
	return ovo.NewClass[Device]("Device", ovo.History{ovo.V("1.0")}, ovo.Methods[Devices]())
}
