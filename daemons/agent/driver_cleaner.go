package agent

import (
	"context"

	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/pci"
)

// Cleaner is an optional interface for a [Driver] whose devices keep a guest's data. No guest gets such a device until
// CleanDevice has succeeded: once when the device is new, and again after every guest. A free device is also cleaned again
// after an absence from the PCI bus, and after a boot unless it has a serial number.
//
// A device is cleaned as a whole, so it must have exactly one accelerator and no mediated devices. Devices that do not
// meet this requirement are not given to guests. If the driver is also a [Custodian], the agent does not call
// CleanDevice.
type Cleaner interface {
	// CleanDevice removes all guest data from a device. The agent calls it after the conductor has confirmed that the
	// last instance has left, and only while no guest has the device open. After five failures, the device is
	// quarantined.
	//
	// CleanDevice must be safe to repeat after an interruption. It must return when ctx ends; ctx times out after an
	// hour. CleanDevice runs concurrently with the driver's other methods and with calls for other devices.
	CleanDevice(ctx context.Context, device CleanupTarget) error
}

// UseDetector is an optional interface for a [Cleaner]. Implement it if the devices can be used by other means than
// VFIO.
type UseDetector interface {
	// IsInUse reports whether the device is in use. If IsInUse returns true or an error, the cleanup waits.
	IsInUse(ctx context.Context, device CleanupTarget) (bool, error)
}

// CleanupTarget identifies a device to clean.
type CleanupTarget struct {
	UUID    string
	Address pci.Address // PCI address of the device's control path
}

// CleanupConductor is an optional interface of a [Conductor]. Without it, a [Cleaner]'s devices are never cleaned and
// therefore never bound. [Remote] implements it.
type CleanupConductor interface {
	Cleanups() cyborg.DeviceCleanups
}

// OwnerConductor is an optional interface of a [CleanupConductor]. Without it, a device whose last release is not in the
// database waits for an operator on the host. [Remote] implements it.
type OwnerConductor interface {
	DriveRecords() cyborg.DriveRecords
	OwnerChecks() cyborg.OwnerChecks
}

// CleansDevices reports whether d is a [Cleaner] or a [Custodian].
func CleansDevices(d Driver) bool {
	_, isCustodian := d.(Custodian)
	return isCustodian || isCleaner(d)
}

// isCleaner reports whether the agent manages the cleanup of d's devices.
func isCleaner(d Driver) bool {
	_, isCustodian := d.(Custodian)
	_, ok := d.(Cleaner)
	return (ok || isFunctionCleaner(d)) && !isCustodian
}
