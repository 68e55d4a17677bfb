package pcidriver

import (
	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/inventory"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/pci"
)

// describeSet returns the report entry of a set.
func (d *Driver) describeSet(set pci.Set) *cyborg.DriverDevice {
	r := pci.NewSetReport(d.host, set)
	for i, member := range set.Members {
		r.AttachInfos[i] = arq.Describe(r.AttachInfos[i], member.Unsafe, member.Device.NUMANode)
	}
	return inventory.FromSetReport(r, set)
}
