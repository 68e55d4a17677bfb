package cards

import (
	"fmt"

	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/pci"
)

// checkSSD requires allow_unsafe_devices, because the SSD drivers do not erase drives between tenants.
func checkSSD(c *Config) error {
	if c.AllowUnsafe {
		return nil
	}
	return fmt.Errorf("%s: %s does not erase drives, so a tenant can read the previous tenant's data: enable %s "+
		"instead, which erases them, or accept the risk with [workarounds] allow_unsafe_devices = true", c.describeOption("[agent] enabled_drivers"), c.driver, nvmeDriver)
}

func findInspurSSD(c *Config, all []pci.Device) ([]card, error) {
	return newSSDCards(c, filterDevices(all, func(d *pci.Device) bool { return classOf(d) == classNVM && d.VendorID == "1bd4" }))
}

func findSSD(c *Config, all []pci.Device) ([]card, error) {
	return newSSDCards(c, filterDevices(all, func(d *pci.Device) bool { return classOf(d) == classNVM }))
}

func newSSDCards(c *Config, found []pci.Device) ([]card, error) {
	out, err := newNamedCards(c, found, cyborg.SSD, "ssd_vb_info", "CUSTOM_SSD", "CUSTOM_SSD_")
	for i := range out {
		out[i].warning = pci.UnsafeWarning("SSD driver")
	}
	return out, err
}
