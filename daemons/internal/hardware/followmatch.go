package hardware

import (
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/pci"
)

func (f *follower) matchRegistrations() {
	var known []pci.Known
	for i := range f.old {
		k := f.old[i].known()
		if f.old[i].isConfirmedAbsent() {
			k.IDs = "absent" // matches no function
		}
		known = append(known, k)
	}
	present := make([]pci.Sighting, len(f.census.Functions))
	for i := range present {
		present[i] = f.census.Functions[i].sighting()
	}
	f.confirmChangedIDs(known)
	f.matches = pci.Reidentify(known, present)
	f.findProtected()
	if f.isOutdated {
		f.doubtMoves()
	}
	if f.needsOperator {
		return
	}
	if chosen := f.chooseCandidates(known); chosen != nil {
		f.matches = pci.Reidentify(known, present)
		for _, i := range chosen {
			f.matches[i].Result = pci.Replaced
		}
	}
}

// chooseCandidates confirms a candidate for each ambiguous card, and returns the indexes of those cards. None of them is
// protected, so a wrong choice does no harm, and a card that has only moved is not reported as lost.
func (f *follower) chooseCandidates(known []pci.Known) (chosen []int) {
	isTaken := map[pci.Address]bool{}
	for i, m := range f.matches {
		old := &f.old[i]
		if old.IsDrive || old.Parent != nil || m.IsPresent() {
			continue
		}
		isAlike := func(a pci.Address) bool { return !isTaken[a] && f.present[Address(a)].Selection.isLike(old.Selection) }
		if k := slices.IndexFunc(m.Candidates, isAlike); k >= 0 {
			known[i].ConfirmedAt = &m.Candidates[k]
			isTaken[m.Candidates[k]] = true
			chosen = append(chosen, i)
		}
	}
	for i, m := range f.matches { // the second comparison must not undo the first
		if m.IsPresent() && chosen != nil && f.old[i].Parent == nil && m.Result != pci.Replaced {
			known[i].ConfirmedAt = &m.Address
		}
	}
	return chosen
}

// confirmChangedIDs gives a function the IDs that new firmware has given it, if an operator's confirmation or a drive's
// serial number shows that it is the same.
func (f *follower) confirmChangedIDs(known []pci.Known) {
	bearers := map[string][]*Entry{}     // by a drive's serial number
	hasHiddenSerial := map[string]bool{} // by IDs
	for i := range f.census.Functions {
		e := &f.census.Functions[i]
		if e.DriveSerial == "" {
			hasHiddenSerial[e.IDs] = true
		} else {
			bearers[e.DriveSerial] = append(bearers[e.DriveSerial], e)
		}
	}
	for i := range known {
		k := &known[i]
		same := bearers[k.DriveSerial]
		isOnlyMatch := len(same) == 1 && !hasHiddenSerial[k.IDs]
		if at := k.ConfirmedAt; at != nil && f.present[Address(*at)] != nil {
			k.IDs = f.present[Address(*at)].IDs
		} else if isOnlyMatch && haveSameVendor(k.IDs, same[0].IDs) {
			k.IDs = same[0].IDs
		}
	}
}

func haveSameVendor(ids, other string) bool {
	vendor, _, _ := strings.Cut(ids, ":")
	return strings.HasPrefix(other, vendor+":")
}

// findProtected sets isProtected and needsOperator. A function is protected if its device or that of one of its virtual
// functions is in use, awaits cleanup or is disabled. So is a function that may be selected differently now.
func (f *follower) findProtected() {
	for i := range f.old {
		r := &f.old[i]
		d := f.devices[r.Address]
		isSelectedDifferently := func(a pci.Address) bool {
			e := f.present[Address(a)]
			return e != nil && e.Selection.By != "" && !e.Selection.isLike(r.Selection)
		}
		mayBeReselected := f.isSelectionKnown(r) && slices.ContainsFunc(f.matches[i].Candidates, isSelectedDifferently)
		if !mayBeReselected && (d == nil || !isInUseOrDisabled(d)) {
			continue
		}
		for _, a := range []Address{r.Address, r.card()} {
			f.isProtected[a] = true
			f.isInUse[a] = f.isInUse[a] || (d != nil && d.Held())
		}
		if f.matches[i].Result == pci.Ambiguous {
			f.needsOperator = true
		}
	}
}
