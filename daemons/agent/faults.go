package agent

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/inventory"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
)

// FaultyDevice returns the entry that [Driver.Discover] should list for a card that it cannot describe, instead of failing
// for all cards. The conductor keeps the stored device and its guests, but gives it no new guests until it is reported
// normally again. Older conductors leave it unchanged.
func FaultyDevice(address pci.Address, cause error) *cyborg.DriverDevice {
	return newStub(reconcile.ControlPath{Type: pci.HandleType, Info: pci.CPIDInfo(address)}, cause)
}

// newStub returns a stub, which is marked as faulty unless cause is nil. Conductors ignore a stub's type.
func newStub(path reconcile.ControlPath, cause error) *cyborg.DriverDevice {
	d := reconcile.Device{Type: string(cyborg.GPU), ControlPath: path}
	if cause != nil {
		d.VendorBoardInfo = new(reconcile.FaultPrefix + cause.Error())
	}
	return inventory.Stub(d)
}

func controlPathOf(d *cyborg.DriverDevice) reconcile.ControlPath {
	return inventory.Path(d.ControlpathID.Value())
}

// faultLister is an optional interface of a [PCITree] whose scans skip faulty functions.
type faultLister interface {
	Faults(since time.Time) map[pci.Address]error
}

// discoverIsolated runs the discovery of the driver with index i. If the driver hangs, the devices of its last discovery
// are returned as faulty, together with the error.
func (a *Agent) discoverIsolated(ctx context.Context, i int) ([]*cyborg.DriverDevice, error) {
	found, err := a.discoverLocked(ctx, i)
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case err == nil:
		a.lastPaths[i] = nil
		for _, d := range found {
			a.lastPaths[i] = append(a.lastPaths[i], controlPathOf(d))
		}
	case errors.Is(err, errHung):
		err = fmt.Errorf("%s: %w", a.cfg.Drivers[i].Name(), errHung)
		for _, path := range a.lastPaths[i] {
			found = append(found, newStub(path, err))
		}
	}
	return found, err
}

func (a *Agent) discoverLocked(ctx context.Context, i int) ([]*cyborg.DriverDevice, error) {
	d := a.cfg.Drivers[i]
	waiting, cancel := context.WithTimeout(ctx, discoverLimit)
	defer cancel()
	unlock, err := a.driverLocks.lock(waiting, i, discoverLimit)
	if err != nil {
		return nil, fmt.Errorf("%s is busy: %w", d.Name(), err)
	}
	discover := func() ([]*cyborg.DriverDevice, error) {
		defer unlock()
		return a.discoverDriver(ctx, d)
	}
	if _, ok := d.(Custodian); ok { // the next Stored call must not overlap an abandoned Discover
		return discover()
	}
	return callWithin(discoverLimit, discover)
}

// stubUnsettledCards replaces the cards that could not be read reliably during a discovery that began at start. A card
// with a running operation is left unchanged, and a hung or unreadable one is reported as faulty.
func (a *Agent) stubUnsettledCards(found *discovery, start time.Time) {
	causes := a.cardLocks.heldSince(start)
	if tree, ok := a.cfg.PCI.(faultLister); ok {
		for address, err := range tree.Faults(start) {
			causes[deviceKey{pci: address}] = err
		}
	}
	if len(causes) == 0 {
		return
	}
	unreported := maps.Clone(causes)
	for i, d := range found.devices {
		key := deviceKeyOf(controlPathOf(d).Info)
		delete(unreported, key)
		if cause, ok := causes[key]; cause != nil || ok && !d.Stub.Value() {
			found.devices[i] = newStub(controlPathOf(d), cause)
			delete(found.owners, key)
		}
	}
	for key, cause := range unreported {
		if key.text == "" {
			found.devices = append(found.devices, newStub(reconcile.ControlPath{Type: pci.HandleType, Info: pci.CPIDInfo(key.pci)}, cause))
		}
	}
}

// newStoredStubs returns the stubs for stored devices whose driver may have failed. Those that have left the bus are
// marked as faulty, so that they do not stay schedulable until the driver recovers.
func (a *Agent) newStoredStubs(stored []reconcile.Device) []*cyborg.DriverDevice {
	var present []pci.Device
	if a.cfg.PCI != nil && len(stored) > 0 {
		present, _, _ = a.cfg.PCI.Scan() // a failed scan proves no absence
	}
	stubs := make([]*cyborg.DriverDevice, len(stored))
	for i, d := range stored {
		stubs[i] = inventory.Stub(d)
		key := deviceKeyOf(d.ControlPath.Info)
		if len(present) > 0 && key.text == "" && !slices.ContainsFunc(present, func(f pci.Device) bool { return f.Address == key.pci }) {
			stubs[i] = newStub(d.ControlPath, errors.New("the device is not on the bus"))
		}
	}
	return stubs
}
