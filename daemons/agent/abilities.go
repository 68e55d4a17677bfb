package agent

import (
	"context"
	"errors"
	"fmt"

	"github.com/go-cyborg/cyborg/pci"
)

// Programmer is an optional interface for a [Driver] that can load images onto its cards. The agent never calls it
// concurrently with discovery or a [Mediator] method.
type Programmer interface {
	// Programs reports whether the driver's deployables have this driver name.
	Programs(driverName string) bool
	// Program loads the image file onto the device at path. It returns false if the card rejected the image.
	Program(ctx context.Context, path ControlPath, image string) (bool, error)
}

// ControlPath identifies a device, as reported in its [cyborg.DriverControlPathID].
type ControlPath struct {
	Type string // cpid_type
	Info string // cpid_info, in JSON
}

// Mediator is an optional interface for a [Driver] that can create mediated devices, which let guests share a card.
type Mediator interface {
	// CreateMdev creates a mediated device of type kind. If it already exists, the error matches [io/fs.ErrExist].
	CreateMdev(ctx context.Context, parent pci.Address, kind, uuid string) error
	// RemoveMdev removes a mediated device. If it does not exist, the error matches [io/fs.ErrNotExist].
	RemoveMdev(ctx context.Context, parent pci.Address, kind, uuid string) error
}

// ErrUnable means that no enabled driver supports the requested operation.
var ErrUnable = errors.New("no enabled driver supports this operation")

// Program loads an image onto a device, using the [Programmer] that handles driverName.
func (a *Agent) Program(ctx context.Context, driverName string, path ControlPath, image string) (bool, error) {
	a.driverMu.Lock()
	defer a.driverMu.Unlock()
	for _, d := range a.cfg.Drivers {
		if p, ok := d.(Programmer); ok && p.Programs(driverName) {
			return p.Program(ctx, path, image)
		}
	}
	return false, fmt.Errorf("program a device of driver %q: %w", driverName, ErrUnable)
}

// CreateMdev creates a mediated device, using the first driver that is a [Mediator].
func (a *Agent) CreateMdev(ctx context.Context, parent pci.Address, kind, uuid string) error {
	return a.withMediator(func(m Mediator) error { return m.CreateMdev(ctx, parent, kind, uuid) })
}

// RemoveMdev removes a mediated device, using the first driver that is a [Mediator].
func (a *Agent) RemoveMdev(ctx context.Context, parent pci.Address, kind, uuid string) error {
	return a.withMediator(func(m Mediator) error { return m.RemoveMdev(ctx, parent, kind, uuid) })
}

func (a *Agent) withMediator(do func(Mediator) error) error {
	a.driverMu.Lock()
	defer a.driverMu.Unlock()
	for _, d := range a.cfg.Drivers {
		if m, ok := d.(Mediator); ok {
			return do(m)
		}
	}
	return fmt.Errorf("mediated devices: %w", ErrUnable)
}
