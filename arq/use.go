package arq

import (
	"strings"

	"github.com/go-cyborg/cyborg/pci"
)

// UseOf returns the use of a PCI function that results from binding an attach handle to an instance, for
// [pci.Topology.Conflict]. ok is false unless the handle is of type PCI or MDEV and has an address.
func UseOf(kind HandleType, attachInfo, instance string) (use pci.Use, ok bool) {
	info, err := ParseHandleInfo(attachInfo)
	if err != nil || kind != HandlePCI && kind != HandleMDEV {
		return pci.Use{}, false
	}
	address, err := info.Address()
	return pci.Use{Address: address, Mediated: kind == HandleMDEV, Instance: strings.ToLower(instance)}, err == nil
}
