package hardware

import (
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/reconcile"
)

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

// ListRegrouped returns the members of the complete set that a report has in place of a stored one, or nil. That set is like
// the stored one, has some of its addresses, and waits only for it to make way.
func ListRegrouped(d *reconcile.Device, problems []reconcile.Problem) (members []Address) {
	stored := JoinAddresses(ListOwnFunctions(d))
	i := slices.IndexFunc(problems, func(p reconcile.Problem) bool { return p.Reason == reconcile.ReasonSetWaiting && p.Stored == stored })
	if i < 0 {
		return nil
	}

	for text := range strings.SplitSeq(problems[i].Reported, ", ") {
		var member Address
		if member.UnmarshalText([]byte(text)) != nil {
			return nil
		}
		members = append(members, member)
	}

	return members
}

// ListKeptMembers returns the members of a set whose cards would also be in its successor. It omits those that a new card has replaced.
func ListKeptMembers(d *reconcile.Device, status Status, problems []reconcile.Problem) []Address {
	regrouped := ListRegrouped(d, problems)
	return slices.DeleteFunc(ListOwnFunctions(d), func(member Address) bool {
		isLeftOut := regrouped != nil && !slices.Contains(regrouped, member)
		return isLeftOut || status.hasNewHardwareAt(member)
	})
}

// leftWithItsCard reports whether a member of a set is a further function of a card whose first function is a member and
// has left. The card is then one loss.
func (r Record) leftWithItsCard(d *reconcile.Device, member Address, bus map[Address]Function) bool {
	first := member.FirstFunction()
	return d.IsSet() && member != first && slices.Contains(ListAddresses(d), first) && r.hasLeft(first, bus)
}
