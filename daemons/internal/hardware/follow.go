package hardware

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/internal/placeholder"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
)

// Outcome is the result of a census. The caller must store all of it in one transaction.
type Outcome struct {
	Register Register
	// Moves must be applied to the host's devices, hardware record and topology.
	Moves      Moves
	Mismatches []Mismatch
	// Replaced lists the addresses, after the moves, whose stored devices now stand for a new card.
	Replaced []Address
	// Superseded lists the addresses, after the moves, of devices that were stored for a card that another device turns out
	// to be. Such a card is not lost.
	Superseded []Address
}

// Follow compares a census with the register, and decides which stored devices move and which addresses cannot be trusted.
// [pci.Reidentify] recognizes the functions. stored and record are the host's devices and hardware record before the census.
func (r Register) Follow(c Census, stored []reconcile.Device, record Record) Outcome {
	f := newFollower(c, stored, record)
	f.isOutdated = r.IsOutdated || f.hasMissedBoot(r)
	f.loadRegistrations(r)
	f.matchRegistrations()
	f.keepPresent()
	f.keepAbsent()
	f.parkUnregistered()
	f.addNewFunctions()

	next := r
	next.Digest = c.Digest()
	next.BootID = c.BootID
	next.Functions = f.listRegistrations()
	next.IsOutdated = f.isOutdated && f.needsOperator
	next.InspectedBoots = record.listBoots(c.BootID)
	changedAt := c.TakenAt
	if c.BootID != r.BootID && !c.BootedAt.IsZero() {
		changedAt = c.BootedAt
	}
	isUnidentified := record.ListUnidentified() != nil
	if next.Digest != r.Digest && !isUnidentified {
		next.ChangedAt = changedAt
	}
	if len(f.moves) > 0 {
		wereUnidentified := isUnidentified && record.FindMismatch(slices.Collect(maps.Keys(f.moves))...) != nil
		if wereUnidentified || next.Digest == r.Digest { // the functions moved earlier, and are found only now
			changedAt = next.ChangedAt
		}
		history := append(slices.Clone(r.Renumberings), Renumbering{At: changedAt, Moves: f.moves})
		next.Renumberings = history[max(0, len(history)-maxRenumberings):]
	}
	return Outcome{Register: next, Moves: f.moves, Mismatches: f.listMismatches(), Replaced: f.replaced, Superseded: f.superseded}
}

// follower is one call of [Register.Follow].
type follower struct {
	census  Census
	record  Record
	present map[Address]*Entry
	devices map[Address]*reconcile.Device // by the addresses of their control paths and attach handles

	old     []Registration
	matches []pci.Match // one for each of old
	// isProtected marks the old addresses of functions that must not be confused with another; see findProtected.
	isProtected map[Address]bool
	isInUse     map[Address]bool // the part of isProtected that is held or awaits cleanup, itself or through a virtual function
	// needsOperator means that a protected function is ambiguous. Otherwise all candidates are interchangeable.
	needsOperator bool
	// isOutdated means that servers may have been bound to addresses that the register does not describe.
	isOutdated bool

	next       map[Address]*Registration
	moves      Moves
	mismatches map[Address]Mismatch
	replaced   []Address
	superseded []Address
}

func newFollower(c Census, stored []reconcile.Device, record Record) *follower {
	f := &follower{
		census: c, record: record, present: map[Address]*Entry{}, devices: map[Address]*reconcile.Device{},
		isProtected: map[Address]bool{}, isInUse: map[Address]bool{},
		next: map[Address]*Registration{}, moves: Moves{}, mismatches: map[Address]Mismatch{},
	}
	for i := range c.Functions {
		f.present[c.Functions[i].Address] = &c.Functions[i]
	}
	for i := range stored {
		d := &stored[i]
		if isFake(d) {
			continue
		}
		for _, a := range ListAddresses(d) {
			if other := f.devices[a]; other == nil || !isInUseOrDisabled(other) {
				f.devices[a] = d
			}
		}
	}
	return f
}

func isInUseOrDisabled(d *reconcile.Device) bool {
	return d.Held() || d.Status == reconcile.StatusMaintaining
}

// driveSerialOf returns the serial number that the NVMe driver has stored with a device, or "".
func driveSerialOf(d *reconcile.Device) string {
	if d == nil || d.Type != arq.DeviceTypeNVMe {
		return ""
	}
	return readBoardValue(d.VendorBoardInfo, "serial")
}

// storedIDsOf returns the vendor and product IDs of a device in the form of [pci.Identity].
func storedIDsOf(d *reconcile.Device) string {
	return d.Vendor + ":" + readBoardValue(d.StdBoardInfo, "product_id")
}

func readBoardValue(board *string, key string) string {
	var values map[string]any
	if board != nil {
		_ = json.Unmarshal([]byte(*board), &values) // other drivers store free text
	}
	value, _ := values[key].(string)
	return value
}

// loadRegistrations sets old. It completes the register with what the stored devices and an earlier release's record show.
func (f *follower) loadRegistrations(r Register) {
	byAddress := map[Address]Registration{}
	isBusUnchanged := r.Digest == f.census.Digest()
	for _, registered := range r.Functions {
		if !isBusUnchanged {
			registered.Confirmation = nil
		}
		if f.isStoredForOccupant(&registered) {
			registered = Registration{Entry: *f.present[registered.Address], IsAssumed: true}
		}
		byAddress[registered.Address] = registered
	}
	if r.Digest == "" {
		for a, known := range f.record.Known {
			if known.IDs != "" && !known.IsAbsent && known.Port == nil {
				byAddress[a] = f.registerByAddress(a, known.IDs)
			}
		}
	}
	for a, d := range f.devices {
		serial := driveSerialOf(d)
		registered, isRegistered := byAddress[a]
		if serial == "" || (!isRegistered && f.record.FindMismatch(a) != nil) { // a candidate's new device is no evidence
			continue
		}
		if !isRegistered || (registered.DriveSerial != "" && registered.DriveSerial != serial) {
			registered = f.registerByAddress(a, storedIDsOf(d))
		}
		registered.IsDrive = true
		registered.DriveSerial = serial
		byAddress[a] = registered
	}
	f.old = slices.SortedFunc(maps.Values(byAddress), func(x, y Registration) int { return x.Address.Compare(y.Address) })
}

// registerByAddress returns the registration of a function that no census has shown.
func (f *follower) registerByAddress(a Address, ids string) Registration {
	known, isKnown := f.record.Known[a]
	r := Registration{Entry: Entry{Address: a, Parent: known.Parent}, WasAbsent: f.record.isLost(f.record.CardOf(a))}
	r.IDs = ids
	e := f.present[a]
	switch {
	case e == nil:
	case !isKnown:
		r.Parent = e.Parent
	case known.BootID == f.census.BootID:
		r.Epoch = e.Epoch
	}
	return r
}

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
		isAlike := func(a pci.Address) bool { return !isTaken[a] && f.present[Address(a)].Selection.By == old.Selection.By }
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
// functions is in use, awaits cleanup or is disabled. So is an unselected function that may be a selected one now.
func (f *follower) findProtected() {
	isSelected := func(a pci.Address) bool {
		return f.present[Address(a)] != nil && f.present[Address(a)].Selection.By != ""
	}
	for i := range f.old {
		r := &f.old[i]
		d := f.devices[r.Address]
		mayHaveBecomeSelected := d == nil && r.Selection.By == "" && slices.ContainsFunc(f.matches[i].Candidates, isSelected)
		if !mayHaveBecomeSelected && (d == nil || !isInUseOrDisabled(d)) {
			continue
		}
		for _, a := range []Address{r.Address, *cmp.Or(r.Parent, &r.Address)} {
			f.isProtected[a] = true
			f.isInUse[a] = f.isInUse[a] || (d != nil && d.Held())
		}
		if f.matches[i].Result == pci.Ambiguous {
			f.needsOperator = true
		}
	}
}

// keepPresent registers the functions that were found.
func (f *follower) keepPresent() {
	for i, m := range f.matches {
		if !m.IsPresent() {
			continue
		}
		old := &f.old[i]
		e := f.present[Address(m.Address)]
		r := &Registration{Entry: *e, Former: old.Former}
		if m.Result == pci.Replaced {
			f.replaced = append(f.replaced, r.Address)
		} else { // a driver or a power state can hide a serial number
			r.DriveSerial = cmp.Or(r.DriveSerial, old.DriveSerial)
			r.Serial = cmp.Or(r.Serial, old.Serial)
		}
		f.register(old, r)
		if r.Former != nil && r.Former.Selection.By == r.Selection.By {
			r.Former = nil
		}
		if r.Former != nil {
			f.addMismatch(newReselected(r))
		}
	}
}

// register adds r, which continues old, and records the move.
func (f *follower) register(old, r *Registration) {
	f.next[r.Address] = r
	if r.Address == old.Address {
		return
	}
	f.moves[old.Address] = r.Address
	// A stored device without a recorded selection predates the register, or belongs to a driver without rules.
	isSelectionKnown := old.Selection.By != "" || f.devices[old.Address] == nil
	if r.Former == nil && isSelectionKnown {
		r.Former = &FormerSelection{Address: *cmp.Or(old.SeenAt, &old.Address), Selection: old.Selection}
	}
}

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
	isSelectedAlike := newcomer.Selection.By == r.Selection.By
	return isSelectedAlike && r.Serial == ""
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
			return Address(a) == e.Address || Address(a) == *cmp.Or(e.Parent, &e.Address)
		}
		if slices.ContainsFunc(m.Candidates, isCandidate) && mayHaveDevice(e) {
			f.addMismatch(newCandidate(e.Address, r))
		}
	}
}

// addMismatch keeps one mismatch for each address, and prefers the one that says what has become of a stored device.
func (f *follower) addMismatch(m Mismatch) {
	if former, exists := f.mismatches[m.Address]; !exists || former.Kind == Candidate {
		f.mismatches[m.Address] = m
	}
}

// parkUnregistered moves a device without a registration out of the way of a stored device that moves to its address. Such
// a device was stored for a candidate, or by an earlier release.
func (f *follower) parkUnregistered() {
	for _, from := range slices.SortedFunc(maps.Keys(f.moves), Address.Compare) {
		to := f.moves[from]
		_, isVacated := f.moves[to]
		if f.devices[from] == nil || f.devices[to] == nil || isVacated {
			continue
		}
		old := Registration{Entry: Entry{Address: to}, WasAbsent: true}
		r := old
		f.park(&r)
		f.register(&old, &r)
		f.superseded = append(f.superseded, r.Address)
		f.isProtected[to] = isInUseOrDisabled(f.devices[to])
		f.checkAbsent(&old, &r, pci.Match{Result: pci.Absent})
	}
}

// addNewFunctions registers the present functions that continue none. A candidate must stay unregistered, because it would
// otherwise be recognized as itself.
func (f *follower) addNewFunctions() {
	isCandidate := map[Address]bool{}
	for _, m := range f.matches {
		for _, a := range m.Candidates {
			isCandidate[Address(a)] = f.needsOperator
		}
	}
	for _, e := range f.census.Functions {
		if f.next[e.Address] == nil && !isCandidate[*cmp.Or(e.Parent, &e.Address)] {
			f.next[e.Address] = &Registration{Entry: e}
		}
	}
}

func (f *follower) listRegistrations() []Registration {
	all := make([]Registration, 0, len(f.next))
	for _, a := range slices.SortedFunc(maps.Keys(f.next), Address.Compare) {
		all = append(all, *f.next[a])
	}
	return all
}

func (f *follower) listMismatches() []Mismatch {
	return slices.SortedFunc(maps.Values(f.mismatches), func(x, y Mismatch) int { return x.Address.Compare(y.Address) })
}
