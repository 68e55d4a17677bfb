package hardware

import (
	"cmp"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
)

// FirstCleanup is the state of the cleanup that a function of a replacement card needs before any guest may use it, because
// the card may hold anyone's data. It is empty if none is needed.
type FirstCleanup string

// The values of [FirstCleanup].
const (
	// CleanupDue means that the cleanup cannot be queued yet: the function is held or absent, or its device lacks the command.
	CleanupDue FirstCleanup = "due"
	// CleanupQueued means that the device is clean once it is available again.
	CleanupQueued FirstCleanup = "queued"
)

// findReplacedCards sets isReplaced. A card with another serial number is new even if an operator has identified it.
func (f *follower) findReplacedCards() {
	for i, m := range f.matches {
		old := &f.old[i]
		if !m.IsPresent() || old.Parent != nil {
			continue
		}
		serial := f.present[Address(m.Address)].Serial
		hasOtherSerial := old.Serial != "" && serial != "" && old.Serial != serial
		f.isReplaced[old.Address] = m.Result == pci.Replaced || hasOtherSerial
	}
}

// followFirstCleanup advances the [FirstCleanup] of a function from its former registration, old, to its next one, r. It
// withholds the function until that cleanup has run.
func (f *follower) followFirstCleanup(old, r *Registration, isPresent bool) {
	r.FirstCleanup = old.FirstCleanup
	if f.isConfirmedClean(old) {
		r.FirstCleanup = ""
	}
	if f.isReplaced[old.card()] {
		r.FirstCleanup = CleanupDue
	}
	d := f.devices[old.Address]
	if r.FirstCleanup == "" || d == nil || d.Type == arq.DeviceTypeNVMe { // the agent inspects a new drive itself
		r.FirstCleanup = ""
		return
	}
	// The device gets a new command only with a report. An absent function keeps its former selection.
	hasCleanup := d.NeedsCleanup() || r.Selection.HasCleanup
	switch {
	case isPresent && !hasCleanup:
		r.FirstCleanup = ""
	case isOutOfService(d): // a release or an earlier census has queued the cleanup
		r.FirstCleanup = CleanupQueued
	case d.Held(), !d.NeedsCleanup(): // the cleanup has to wait
	case r.FirstCleanup == CleanupQueued: // the device is available again, so the cleanup has run
		r.FirstCleanup = ""
	case isPresent:
		r.FirstCleanup = CleanupQueued
		f.replaced = append(f.replaced, r.Address)
	}
	if r.FirstCleanup != "" && hasCleanup {
		f.uncleaned = append(f.uncleaned, newUncleaned(r))
	}
}

// isConfirmedClean reports whether an operator has answered the function's [Uncleaned] mismatch, and not another one.
func (f *follower) isConfirmedClean(r *Registration) bool {
	if r.Confirmation == nil || r.isConfirmedAbsent() {
		return false
	}
	m := f.record.findMismatchExcept(Reselected, r.Address)
	return m != nil && m.Kind == Uncleaned
}

// isOutOfService reports whether a device cannot become available without a cleanup.
func isOutOfService(d *reconcile.Device) bool {
	state := nvme.State(cmp.Or(d.State, reconcile.StateAvailable))
	return d.NeedsCleanup() && !state.InService()
}
