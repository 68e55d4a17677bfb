package fleet

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/internal/drivers/pciids"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/pci"
)

// product holds the columns of a device that determine its model name.
type product struct{ kind, vendor, model string }

var (
	pciIDs       = regexp.MustCompile(`^(?:0x)?([0-9a-f]{4}):(?:0x)?([0-9a-f]{4})$`)
	missingModel = regexp.MustCompile(`^(miss.model.info)?$`) // placeholders of Cyborg's drivers
)

// nameModels returns a name for each product. Drivers store a name, a PCI product ID or a placeholder as the model.
func nameModels(devices []store.FleetDevice, files pciids.Files) map[product]string {
	models := map[product]string{}
	for i := range devices {
		d := &devices[i]
		models[product{d.Type, d.Vendor, d.Model}] = d.Model
	}
	unnamed := map[product]pci.Device{}
	for p := range models {
		if ids := pciIDs.FindStringSubmatch(strings.ToLower(p.vendor + ":" + p.model)); ids != nil {
			unnamed[p] = pci.Device{VendorID: ids[1], ProductID: ids[2]}
		} else if missingModel.MatchString(p.model) {
			models[p] = strings.TrimSpace(p.vendor + " " + p.kind)
		}
	}
	if len(unnamed) == 0 {
		return models
	}
	names, _ := files.Find(slices.Collect(maps.Values(unnamed))) // without pci.ids, the IDs serve as the name
	for p, d := range unnamed {
		models[p] = d.VendorID + ":" + d.ProductID
		if name := names.Device(d.VendorID, d.ProductID); name != names.Device(d.VendorID, "") {
			models[p] = name
		}
	}
	return models
}
