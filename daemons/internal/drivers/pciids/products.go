package pciids

import "github.com/go-cyborg/cyborg/pci"

// ProductNames returns the vendor and device name of each known device, keyed by "VENDOR:PRODUCT".
func (f Files) ProductNames(devices []pci.Device) (map[string]string, error) {
	names, err := f.Find(devices)
	found := map[string]string{}
	for _, d := range devices {
		if _, known := names.devices[d.VendorID+d.ProductID]; known {
			found[d.VendorID+":"+d.ProductID] = names.Device(d.VendorID, d.ProductID)
		}
	}
	return found, err
}
