package arq

import (
	"strings"

	"github.com/go-cyborg/cyborg/pci"
)

// UseOf describes how an instance would use a PCI function if it were bound to the attach handle. The result is an
// input to [pci.Topology.Conflict]. ok is true only for a PCI or MDEV handle that has an address.
func UseOf(kind HandleType, attachInfo, instance string) (use pci.Use, ok bool) {
	info, err := ParseHandleInfo(attachInfo)
	if err != nil || (kind != HandlePCI && kind != HandleMDEV) {
		return pci.Use{}, false
	}
	address, err := info.Address()
	return pci.Use{Address: address, Mediated: kind == HandleMDEV, Instance: strings.ToLower(instance)}, err == nil
}
