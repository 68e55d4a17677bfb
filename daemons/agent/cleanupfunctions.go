package agent

import (
	"context"
	"slices"

	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
)

// functionCleaner is like a [Cleaner], but chooses which devices it cleans and is told all their PCI functions. It can
// therefore clean a set. The generic PCI driver is one if a rule has a cleanup command.
type functionCleaner interface {
	// CleansFunction reports whether the function needs cleanup, according to the last discovery.
	CleansFunction(pci.Address) bool
	// CleanFunctions has the contract of [Cleaner.CleanDevice]. The addresses are sorted.
	CleanFunctions(context.Context, []pci.Address) error
}

func isFunctionCleaner(d Driver) bool {
	_, ok := d.(functionCleaner)
	return ok
}

// boundCleaner is the [Cleaner] of one stored device.
type boundCleaner struct {
	driver    functionCleaner
	functions []pci.Address
}

// CleanDevice implements [Cleaner].
func (c boundCleaner) CleanDevice(ctx context.Context, _ CleanupTarget) error {
	return c.driver.CleanFunctions(ctx, c.functions)
}

// newCleaner returns the cleaner of a stored device, or nil for a driver that has none. The functions are the stored
// ones, because a set in changed rules can include a card that still has a guest.
func newCleaner(driver Driver, row *reconcile.Device) Cleaner {
	if d, ok := driver.(functionCleaner); ok {
		return boundCleaner{d, listStoredFunctions(row)}
	}
	cleaner, _ := driver.(Cleaner)
	return cleaner
}

// isCleanedBy reports whether a device needs cleanup, given that its driver cleans devices.
func isCleanedBy(driver Driver, device *cyborg.DriverDevice) bool {
	d, ok := driver.(functionCleaner)
	return !ok || slices.ContainsFunc(listReportedFunctions(device), d.CleansFunction)
}

// canCleanWhole reports whether one cleanup covers a device, and only one guest at a time can have it.
func canCleanWhole(driver Driver, device *cyborg.DriverDevice) bool {
	deployables := device.DeployableList.Value()
	isSet := len(deployables) == 1 && deployables[0].DriverName.Value() == pci.SetDriverName
	return !isShared(device) || (isSet && isFunctionCleaner(driver))
}

// matchByFunction records the stored devices that a [functionCleaner] cleans: those whose functions it all reports with
// cleanup. Control paths would not do. When sets are declared or changed, the old devices stay until they are clean,
// although they are no longer reported.
func (d *discovery) matchByFunction(stored map[deviceKey]*reconcile.Device, withheld map[deviceKey]string) {
	reporters := map[pci.Address]Driver{}
	for _, device := range d.devices {
		key := reportedKey(device)
		if driver := d.cleaners[key]; isFunctionCleaner(driver) && withheld[key] == "" {
			for _, function := range listReportedFunctions(device) {
				reporters[function] = driver
			}
		}
	}
	isUnreported := func(function pci.Address) bool { return reporters[function] == nil }
	d.byFunction = map[deviceKey]Driver{}
	for key, row := range stored {
		if !row.NeedsCleanup() || row.Type != pci.DeviceType {
			continue
		}
		if functions := listStoredFunctions(row); len(functions) > 0 && !slices.ContainsFunc(functions, isUnreported) {
			d.byFunction[key] = reporters[functions[0]]
		}
	}
}

// listReportedFunctions returns the PCI addresses of a device's attach handles.
func listReportedFunctions(d *cyborg.DriverDevice) (functions []pci.Address) {
	for _, p := range d.DeployableList.Value() {
		for _, h := range p.AttachHandleList.Value() {
			if key := deviceKeyOf(h.AttachInfo.Value()); key.text == "" {
				functions = append(functions, key.pci)
			}
		}
	}
	return functions
}

// listStoredFunctions returns the sorted PCI addresses of a device's attach handles.
func listStoredFunctions(d *reconcile.Device) (functions []pci.Address) {
	for _, p := range d.Deployables {
		for _, h := range p.Handles {
			if key := deviceKeyOf(h.Info); key.text == "" {
				functions = append(functions, key.pci)
			}
		}
	}
	slices.SortFunc(functions, pci.Address.Compare)
	return slices.Compact(functions)
}
