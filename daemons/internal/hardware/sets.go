package hardware

import (
	"slices"

	"github.com/go-cyborg/cyborg/reconcile"
)

// FactSets is the kind of host fact that reads "true" if the conductor keeps the members of a set together.
const FactSets = "sets"

// ListOwnFunctions returns the sorted addresses without which a device is incomplete: the members of a set, and the
// control path of any other device.
func ListOwnFunctions(d *reconcile.Device) []Address {
	if d.IsSet() {
		return slices.Compact(slices.SortedFunc(slices.Values(ListAddresses(d)), Address.Compare))
	}
	if address, ok := ParseAddress(d.ControlPath.Info); ok {
		return []Address{address}
	}
	return nil
}

// leftWithItsCard reports whether a member of a set is a further function of a card whose first function is a member and
// has left. The card is then one loss.
func (r Record) leftWithItsCard(d *reconcile.Device, member Address, bus map[Address]Function) bool {
	first := member.FirstFunction()
	return d.IsSet() && member != first && slices.Contains(ListAddresses(d), first) && r.hasLeft(first, bus)
}
