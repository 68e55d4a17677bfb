package reconcile

// Withholding records units of a provider that were reserved to make up for missing allocations. Such a unit is bound
// to an instance, but Placement does not allocate it to the instance. Placement stores only the total reserved amount,
// so this record is needed to release those units later.
type Withholding struct {
	Units  int // upper bound of the units that were reserved for this reason
	Manual int // units that an operator had reserved by hand
}

// Next returns the record and the reservation for withholding the given number
// of units. total and reserved are the current values in Placement, and required
// is the reservation that [DesiredReserved] gives.
//
// To survive a crash at any point, use three steps. First store the new record with Units set to the larger of w.Units
// and next.Units. Then write the reservation. Finally store the new record unchanged.
func (w Withholding) Next(units, total, reserved, required int) (next Withholding, reservation int) {
	extra := max(0, reserved-required)
	// An extra reservation between Manual and Manual+Units may come from an earlier withholding. Any other value was
	// set by an operator or a report.
	manual := min(extra, max(w.Manual, extra-w.Units))
	return Withholding{Units: units, Manual: manual}, min(total, required+manual+units)
}
