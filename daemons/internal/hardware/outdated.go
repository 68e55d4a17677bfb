package hardware

import (
	"slices"

	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
)

// An earlier release binds servers by address and does not update the register. If the buses are renumbered meanwhile,
// nothing shows whether a server was bound before or after that, and so which of two cards is its own.

// hasMissedBoot reports whether the host was used after a boot of which no census was stored.
func (f *follower) hasMissedBoot(r Register) bool {
	if r.Digest == "" || r.Digest == f.census.Digest() {
		return false
	}
	for _, boot := range f.record.listBoots(r.BootID) {
		if !slices.Contains(r.InspectedBoots, boot) {
			return true
		}
	}
	for a := range f.devices { // a Python agent sends no inspection
		isUnregistered := r.find(a) == nil && f.record.FindMismatch(a) == nil
		if isUnregistered && f.present[a] != nil {
			return true
		}
	}
	return false
}

// listBoots returns the boot IDs in which the known functions were last inspected, except one.
func (r Record) listBoots(except string) []string {
	var boots []string
	for _, known := range r.Known {
		if known.BootID != except {
			boots = append(boots, known.BootID)
		}
	}
	slices.Sort(boots)
	return slices.Compact(boots)
}

// isRewritten reports whether an earlier release has made the device at an address describe the function that is there now,
// which is of another model than the registered one.
func (f *follower) isRewritten(registered *Registration) bool {
	d, occupant := f.devices[registered.Address], f.present[registered.Address]
	if !f.isOutdated || d == nil || occupant == nil {
		return false
	}
	return storedIDsOf(d) == occupant.IDs && occupant.IDs != registered.IDs
}

// isStatusDisputed reports whether a rewritten device is disabled. The operator may have meant the registered card or the
// occupant. Only a holder shows that the device stands for the occupant.
func (f *follower) isStatusDisputed(registered *Registration) bool {
	d := f.devices[registered.Address]
	return f.isRewritten(registered) && d.Status == reconcile.StatusMaintaining && !d.Held()
}

// isStoredForOccupant reports whether the device at a registration's address stands for the function that is there now.
func (f *follower) isStoredForOccupant(registered *Registration) bool {
	return f.isRewritten(registered) && !f.isStatusDisputed(registered)
}

// listArrivals returns the indexes of the registrations that were found at an address.
func (f *follower) listArrivals(a Address) (indexes []int) {
	for i, m := range f.matches {
		if m.IsPresent() && Address(m.Address) == a {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// doubtMoves makes the moved cards of a model ambiguous if one of them is protected. A drive's stored serial number names
// the drive that was bound, so drives are exempt.
//
// An assumed registration takes its function from the one that the function had before it moved. So if a protected card of
// that model was not found, the two may be the same card, and are treated as moved.
func (f *follower) doubtMoves() {
	type model struct {
		ids      string
		function uint8
	}
	// These hold indexes of f.old.
	moved, assumed, missing := map[model][]int{}, map[model][]int{}, map[model][]int{}
	isProtected := func(i int) bool { return f.isProtected[f.old[i].Address] }
	for i, m := range f.matches {
		old := &f.old[i]
		isCertain := old.Confirmation != nil || driveSerialOf(f.devices[old.Address]) != ""
		key := model{old.IDs, old.Address.Function}
		if isCertain || old.Parent != nil {
			continue
		}
		if f.isStatusDisputed(old) && f.listArrivals(old.Address) != nil {
			moved[key] = slices.Concat(moved[key], []int{i}, f.listArrivals(old.Address))
		}
		switch {
		case !m.IsPresent():
			if isProtected(i) {
				missing[key] = append(missing[key], i)
			}
		case Address(m.Address) != old.Address:
			moved[key] = append(moved[key], i)
		case old.IsAssumed:
			assumed[key] = append(assumed[key], i)
		}
	}
	for key := range assumed {
		if missing[key] != nil {
			moved[key] = slices.Concat(moved[key], assumed[key], missing[key])
		}
	}
	// A card can be in two groups, so no match is changed before all candidates are known.
	candidates := map[Address][]pci.Address{}
	for _, indexes := range moved {
		if !slices.ContainsFunc(indexes, isProtected) {
			continue
		}
		ofGroup := f.listPossibleAddresses(indexes)
		for _, i := range indexes {
			a := f.old[i].Address
			candidates[a] = append(candidates[a], ofGroup...)
		}
	}
	f.makeAmbiguous(candidates)
}

// listPossibleAddresses returns the addresses that the given functions have or had.
func (f *follower) listPossibleAddresses(indexes []int) (addresses []pci.Address) {
	for _, i := range indexes {
		old := &f.old[i]
		addresses = append(addresses, f.matches[i].Candidates...)
		if f.matches[i].IsPresent() {
			addresses = append(addresses, f.matches[i].Address)
		}
		occupant := f.present[old.Address]
		isOccupantAlike := occupant != nil && occupant.IDs == old.IDs
		if isOccupantAlike || f.isStatusDisputed(old) {
			addresses = append(addresses, pci.Address(old.Address))
		}
	}
	return sortAddresses(addresses)
}

// makeAmbiguous lets each registration in the map, and its virtual functions, be at any of its candidates.
func (f *follower) makeAmbiguous(candidates map[Address][]pci.Address) {
	for i := range f.old {
		old := &f.old[i]
		addresses, isDoubted := candidates[old.Address]
		if !isDoubted && old.Parent != nil {
			addresses, isDoubted = candidates[*old.Parent]
		}
		if !isDoubted {
			continue
		}
		f.matches[i] = pci.Match{
			Result: pci.Ambiguous, Address: pci.Address(old.Address), Candidates: sortAddresses(addresses), IsShifted: f.matches[i].IsShifted,
		}
		f.needsOperator = true
	}
}

// sortAddresses returns a sorted copy without duplicates.
func sortAddresses(addresses []pci.Address) []pci.Address {
	return slices.Compact(slices.SortedFunc(slices.Values(addresses), pci.Address.Compare))
}
