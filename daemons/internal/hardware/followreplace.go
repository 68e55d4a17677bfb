package hardware

import (
	"cmp"
	"slices"

	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/reconcile"
)

// A replacement card may hold anyone's data, so its devices with a cleanup must be cleaned before a guest uses them. A device
// cannot be cleaned while a server holds it, and the whole card is then withheld.

// settleReplacements lists the devices of replacement cards for cleanup, or withholds the cards. It runs after all moves are
// known.
func (f *follower) settleReplacements() {
	for i, m := range f.matches {
		old := &f.old[i]
		if !m.IsPresent() || !f.next[Address(m.Address)].IsReplacement {
			continue
		}
		card := f.next[Address(m.Address)]
		functions := f.listOldFunctions(old.Address)
		hasHolder := slices.ContainsFunc(functions, func(a Address) bool { return isCleanupBlockedByHolder(f.devices[a]) })
		if hasHolder && old.Confirmation == nil {
			for _, a := range functions {
				f.addMismatch(newUncleaned(f.moves.Apply(a), card))
			}
			continue
		}
		card.IsReplacement = false
		for _, a := range functions {
			// The next report removes the free device of a disabled virtual function, which is then cleaned as a new one.
			d, now := f.devices[a], f.moves.Apply(a)
			if d != nil && (f.present[now] != nil || isInUseOrDisabled(d)) {
				f.replaced = append(f.replaced, now)
			}
		}
	}
}

// listOldFunctions returns the addresses of a card and its virtual functions before the moves.
func (f *follower) listOldFunctions(card Address) (functions []Address) {
	for i := range f.old {
		if f.old[i].card() == card {
			functions = append(functions, f.old[i].Address)
		}
	}
	return functions
}

// isCleanupBlockedByHolder reports whether a server holds a device that is cleaned between guests. d may be nil.
func isCleanupBlockedByHolder(d *reconcile.Device) bool {
	if d == nil || !d.NeedsCleanup() {
		return false
	}
	state := nvme.State(cmp.Or(d.State, reconcile.StateAvailable))
	return d.Held() && state.InService()
}
