package agent

import (
	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/inventory"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/pci"
)

// NewPCIDevice describes a PCI function that is passed through to one guest at a time, for [Driver.Discover]. host is the
// agent's [DEFAULT] host option. class and traits are Placement names, such as "PGPU" and "CUSTOM_FAST". The result has
// one deployable with one attach handle, and the caller may change its fields.
func NewPCIDevice(host string, function pci.Device, kind cyborg.DeviceType, class string, traits ...string) *cyborg.DriverDevice {
	decision := pci.Decision{Device: function}
	r := pci.NewReport(host, decision)
	r.Attributes = decision.Attributes(class, traits...)
	r.AttachInfo = arq.Describe(r.AttachInfo, function.Class.Excluded(), function.NUMANode)
	return inventory.FromPCIReport(r, kind)
}
