// Package placeholder makes up PCI addresses for devices and records whose own address another device has taken.
package placeholder

import (
	"math"

	"github.com/go-cyborg/cyborg/pci"
)

// lowestDomain is where the placeholders end. Hosts number their domains from 0.
const lowestDomain = 0xf000

// Next returns a in the PCI domain ffff, so that operators still recognize the address. For a placeholder, it returns the
// one in the domain below. The caller repeats the call until the address is unused.
func Next(a pci.Address) pci.Address {
	if a.Domain > lowestDomain {
		a.Domain--
	} else {
		a.Domain = math.MaxUint16
	}
	return a
}

// Includes reports whether an address is a placeholder.
func Includes(a pci.Address) bool { return a.Domain >= lowestDomain }
