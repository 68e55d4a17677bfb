package reconcile

// Withholding records the units of a provider that are reserved because they are
// bound to an instance without being allocated to it. Placement keeps only the
// sum of all reservations, so the record is needed to undo this one.
type Withholding struct {
	Units  int // upper bound of the units that were reserved for this reason
	Manual int // units that an operator had reserved by hand
}

// Next returns the record and the reservation for withholding the given number
// of units. total and reserved are the current values in Placement, and required
// is the reservation that [DesiredReserved] gives.
//
// To survive a crash at any point, store next with the larger of w.Units and
// next.Units, write the reservation, then store next.
func (w Withholding) Next(units, total, reserved, required int) (next Withholding, reservation int) {
	extra := max(0, reserved-required)
	// An extra reservation from Manual to Manual+Units may be our own write.
	// Any other value was set by an operator or a report.
	manual := min(extra, max(w.Manual, extra-w.Units))
	return Withholding{Units: units, Manual: manual}, min(total, required+manual+units)
}
