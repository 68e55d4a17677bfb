package hardware

// CheckIn is the conductor's answer to an agent that asks whether its host needs a report.
type CheckIn struct {
	// Digest covers the rows and the resource providers that a report of the host reads.
	Digest string `json:"digest"`
	// Receipt is new for each report that left nothing to do. It is empty if the last report had problems, or left work that
	// the clock or the deletion of an allocation can make due. It is also empty if an older conductor saved the last inspection.
	Receipt string `json:"receipt"`
}

// Confirms reports whether a report has run since an earlier check-in, changed nothing and left nothing to do. Repeating
// that report is pointless while the answer stays the same.
func (c CheckIn) Confirms(before CheckIn) bool {
	hasNewReceipt := c.Receipt != "" && c.Receipt != before.Receipt
	return hasNewReceipt && c.Digest == before.Digest
}
