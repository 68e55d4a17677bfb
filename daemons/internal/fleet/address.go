package fleet

import (
	"slices"

	"github.com/go-cyborg/cyborg/daemons/internal/hardware"
	"github.com/go-cyborg/cyborg/reconcile"
)

// CardFinder returns the card of a virtual function, and any other address unchanged.
type CardFinder func(hardware.Address) hardware.Address

// SelectDevicesAt returns the devices on which a command for an address acts: those that have the function, or else those
// that have its virtual functions. A [Filter] selects both.
func SelectDevicesAt(devices []reconcile.Device, address hardware.Address, cardOf CardFinder) []reconcile.Device {
	var exact, onCard []reconcile.Device
	for i := range devices {
		functions := hardware.ListAddresses(&devices[i])
		if slices.Contains(functions, address) {
			exact = append(exact, devices[i])
		} else if slices.Contains(cardOf.addCards(functions), address) {
			onCard = append(onCard, devices[i])
		}
	}
	if len(exact) > 0 {
		return exact
	}
	return onCard
}

// addCards returns all addresses that name a device with these functions.
func (cardOf CardFinder) addCards(functions []hardware.Address) []hardware.Address {
	addresses := slices.Clone(functions)
	for _, function := range functions {
		if card := cardOf(function); card != function {
			addresses = append(addresses, card)
		}
	}
	return addresses
}
