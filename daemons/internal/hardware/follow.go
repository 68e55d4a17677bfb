package hardware

import (
	"cmp"
	"maps"
	"slices"

	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
)

// Outcome is the result of a census. The caller must store all of it in one transaction.
type Outcome struct {
	Register Register
	// Moves must be applied to the host's devices, hardware record and topology.
	Moves      Moves
	Mismatches []Mismatch
	// Replaced lists the addresses, after the moves, whose free devices now stand for a new card. The caller queues the
	// cleanup of those that have one.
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
	f.findReplacedCards()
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
	isReplaced  map[Address]bool // the old addresses of cards that are, or may be, new ones
	// needsOperator means that a protected function is ambiguous. Otherwise all candidates are interchangeable.
	needsOperator bool
	// isOutdated means that servers may have been bound to addresses that the register does not describe.
	isOutdated bool

	next       map[Address]*Registration
	moves      Moves
	mismatches map[Address]Mismatch
	uncleaned  []Mismatch // an address can have one of these beside its other mismatch
	replaced   []Address
	superseded []Address
}

func newFollower(c Census, stored []reconcile.Device, record Record) *follower {
	f := &follower{
		census: c, record: record, present: map[Address]*Entry{}, devices: map[Address]*reconcile.Device{},
		isProtected: map[Address]bool{}, isInUse: map[Address]bool{}, isReplaced: map[Address]bool{},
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

// keepPresent registers the functions that were found.
func (f *follower) keepPresent() {
	for i, m := range f.matches {
		if !m.IsPresent() {
			continue
		}
		old := &f.old[i]
		e := f.present[Address(m.Address)]
		r := &Registration{Entry: *e, Former: old.Former}
		if m.Result != pci.Replaced { // a driver or a power state can hide a serial number
			r.DriveSerial = cmp.Or(r.DriveSerial, old.DriveSerial)
			r.Serial = cmp.Or(r.Serial, old.Serial)
		}
		f.register(old, r)
		f.followFirstCleanup(old, r, true)
		if r.Former != nil && r.Former.Selection.isLike(r.Selection) {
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
	if r.Former == nil && f.isSelectionKnown(old) {
		r.Former = &FormerSelection{Address: *cmp.Or(old.SeenAt, &old.Address), Selection: old.Selection}
	}
}

// isSelectionKnown is false for a stored device without a recorded selection. Such a device predates the register, or belongs
// to a driver without rules.
func (f *follower) isSelectionKnown(r *Registration) bool {
	return r.Selection.By != "" || f.devices[r.Address] == nil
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
		if f.next[e.Address] == nil && !isCandidate[e.card()] {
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
	all := append(slices.Collect(maps.Values(f.mismatches)), f.uncleaned...)
	slices.SortStableFunc(all, func(x, y Mismatch) int { return x.Address.Compare(y.Address) })
	return all
}
