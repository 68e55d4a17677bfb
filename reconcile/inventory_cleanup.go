package reconcile

import "github.com/go-cyborg/cyborg/arq"

// NeedsCleanup reports whether the device must be cleaned between guests: it is an NVMe drive or has [arq.CleanerMark].
func (d *Device) NeedsCleanup() bool {
	return arq.Device{Type: d.Type, HasCleaner: d.StdBoardInfo != nil && arq.HasCleanerMark(*d.StdBoardInfo)}.NeedsCleanup()
}
