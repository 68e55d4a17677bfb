package hardware

import (
	"cmp"
	"slices"

	"github.com/go-cyborg/cyborg/internal/placeholder"
	"github.com/go-cyborg/cyborg/pci"
)

// keepAbsent registers the functions that were not found and still matter. Parents come before their virtual functions.
func (f *follower) keepAbsent() {
	for i, m := range f.matches {
		old := &f.old[i]
		if m.IsPresent() || !f.mustKeep(old, m) {
			continue
		}
		r := *old
		r.Confirmation = nil
		r.WasShifted = m.IsShifted && f.needsOperator
		isUnidentified := m.Result == pci.Ambiguous && f.needsOperator
		r.WasAbsent = old.WasAbsent || !isUnidentified
		if r.Parent != nil {
			r.Parent = new(f.moves.Apply(*r.Parent))
		}
		if address := Address(m.Address); address != old.Address { // a disabled virtual function follows its parent
			r.Address, r.SeenAt = address, nil
		}
		isAddressTaken := f.next[r.Address] != nil || (old.isConfirmedAbsent() && f.present[r.Address] != nil)
		isSuperseded := old.IsAssumed && f.next[r.Address] != nil && f.next[r.Address].IDs == old.IDs
		if isAddressTaken {
			f.park(&r)
		}
		if isSuperseded {
			f.superseded = append(f.superseded, r.Address)
		}
		f.register(old, &r)
		f.followFirstCleanup(old, &r, false)
		f.checkAbsent(old, &r, m)
	}
}

// mustKeep reports whether a function that was not found stays in the register.
func (f *follower) mustKeep(r *Registration, m pci.Match) bool {
	d := f.devices[r.Address]
	switch {
	case m.Result == pci.Ambiguous && f.needsOperator, driveSerialOf(d) != "":
		return true
	case d != nil && f.yieldsToNewcomer(r):
		f.replaced = append(f.replaced, r.Address)
		return false
	case d != nil, f.isProtected[r.Address] && !r.isConfirmedAbsent(), r.Parent == nil && f.record.isLost(r.Address):
		return true
	}
	// A disabled virtual function keeps its selection while its parent is registered.
	isVacant := f.present[Address(m.Address)] == nil && f.next[Address(m.Address)] == nil
	return r.Parent != nil && f.next[f.moves.Apply(*r.Parent)] != nil && isVacant
}

// yieldsToNewcomer reports whether the device of an absent function may describe the new function at its address, as the next
// report makes it do. A disabled card passes its status on to another model in its slot.
func (f *follower) yieldsToNewcomer(r *Registration) bool {
	newcomer := f.present[r.Address]
	if newcomer == nil || f.next[r.Address] != nil {
		return false
	}
	if !f.isProtected[r.Address] {
		return true
	}
	if f.isInUse[r.Address] || newcomer.IDs == r.IDs {
		return false
	}
	if r.Slot != "" && newcomer.Slot != "" {
		return r.Slot == newcomer.Slot
	}
	// Without slots, the newcomer may have moved here. The card keeps its status if it can be recognized when it returns.
	return newcomer.Selection.isLike(r.Selection) && r.Serial == ""
}

// park gives an absent function an address that no function has.
func (f *follower) park(r *Registration) {
	r.SeenAt = cmp.Or(r.SeenAt, new(r.Address))
	isUsed := func(a Address) bool {
		isRegistered := slices.ContainsFunc(f.old, func(old Registration) bool { return old.Address == a })
		return f.present[a] != nil || f.devices[a] != nil || f.next[a] != nil || isRegistered
	}
	for isUsed(r.Address) {
		r.Address = Address(placeholder.Next(pci.Address(r.Address)))
	}
}

// checkAbsent adds the mismatches of a function that was not found. r continues old.
func (f *follower) checkAbsent(old, r *Registration, m pci.Match) {
	d := f.devices[old.Address]
	isProtected := f.isProtected[old.Address]
	switch {
	case m.Result == pci.Ambiguous && isProtected && r.Parent != nil:
		f.addMismatch(Mismatch{Address: r.Address, Kind: Candidate, Detail: "the PCI addresses have changed, and its card, " + r.Parent.String() + ", is not identified"})
	case m.Result == pci.Ambiguous && isProtected:
		candidates := make([]Address, len(m.Candidates))
		for i, a := range m.Candidates {
			candidates[i] = Address(a)
		}
		f.addMismatch(newUnidentified(r, candidates, f.isOutdated))
		f.withholdCandidates(r, m, func(*Entry) bool { return true })
	case m.Result == pci.Ambiguous && f.needsOperator:
		// These candidates stay unregistered too, so a server that got one could not be followed.
		f.withholdCandidates(r, m, func(e *Entry) bool { return d != nil || e.Selection.By != "" })
	case d == nil, !isProtected && driveSerialOf(d) == "":
	case r.SeenAt != nil || f.present[r.Address] != nil:
		f.addMismatch(newDisplaced(r, f.present[r.Address]))
	}
}

// withholdCandidates adds a mismatch for each candidate of r, and each of their virtual functions, that may have a device.
func (f *follower) withholdCandidates(r *Registration, m pci.Match, mayHaveDevice func(*Entry) bool) {
	for i := range f.census.Functions {
		e := &f.census.Functions[i]
		isCandidate := func(a pci.Address) bool {
			return Address(a) == e.Address || Address(a) == e.card()
		}
		if slices.ContainsFunc(m.Candidates, isCandidate) && mayHaveDevice(e) {
			f.addMismatch(newCandidate(e.Address, r))
		}
	}
}
