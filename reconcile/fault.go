package reconcile

import "strings"

// FaultPrefix starts the VendorBoardInfo of a stub for a faulty device; the cause follows. [Diff] keeps the rows of such a
// device, but withdraws it and reserves all its units. Older conductors treat it as any other stub.
const FaultPrefix = "fault: "

// Fault returns the cause if d is the stub of a faulty device.
func (d *Device) Fault() (cause string, isFaulty bool) {
	if !d.Stub || d.VendorBoardInfo == nil {
		return "", false
	}
	return strings.CutPrefix(*d.VendorBoardInfo, FaultPrefix)
}

// planStub plans stored device j, which is reported as a stub.
func (d *differ) planStub(j int) {
	if i := d.found[j]; i >= 0 {
		if cause, isFaulty := d.want[i].Fault(); isFaulty {
			d.withholdDevice(&d.have.Devices[j], Problem{Reason: ReasonFaulty, Detail: truncateValue(cause)})
			return
		}
	}
	d.planSkippedDevice(j)
}
