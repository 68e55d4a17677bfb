package pci

import "slices"

// Health holds the PCI Express links and error counters of a function at one moment. Package pci/sysfs reads it.
type Health struct {
	// Links lists the links between the function and the root complex, nearest first. There are several behind a
	// switch, which may be on the card itself. A virtual function has the links of its physical function. Links that
	// are down are omitted.
	Links []Link
	// Suspended is true if a link was omitted because one of its ends is suspended and did not answer. A caller that
	// tracks degraded links should then keep its previous result.
	Suspended bool
	// Errors is nil if the function or the kernel has no Advanced Error Reporting. A virtual function without counters of
	// its own has those of its physical function. Linux counts most fatal errors elsewhere; see [PortErrors].
	Errors *ErrorCounts
}

// DegradedLink returns the first link for which [Link.IsDegraded] is true.
func (h Health) DegradedLink() (Link, bool) {
	if i := slices.IndexFunc(h.Links, Link.IsDegraded); i >= 0 {
		return h.Links[i], true
	}
	return Link{}, false
}

// Link is a PCI Express link between a port and the card or switch below it. Unknown values are zero.
type Link struct {
	Port Address // the root port or switch port that provides the slot

	Width        int // negotiated number of lanes
	CardMaxWidth int // as advertised, unless the board is known to have fewer lanes, as an NVIDIA A2 has
	PortMaxWidth int

	Speed        float64 // current transfer rate in GT/s
	CardMaxSpeed float64
	PortMaxSpeed float64
}

// MaxWidth returns the number of lanes that both ends support, or zero if that is unknown.
func (l Link) MaxWidth() int { return min(l.CardMaxWidth, l.PortMaxWidth) }

// IsDegraded reports whether the link is known to be narrower than both ends allow. It ignores the speed, which idle
// GPUs lower to save power. Such a link need not be faulty: a slot can have fewer lanes than its port advertises, and some
// idle GPUs narrow their link too.
func (l Link) IsDegraded() bool { return l.Width > 0 && l.Width < l.MaxWidth() }

// ErrorCounts holds the Advanced Error Reporting (AER) counters of one function. They restart at zero when the host
// boots or the function is hot-plugged. NonFatal and Fatal errors are uncorrectable.
type ErrorCounts struct {
	Correctable, NonFatal, Fatal uint64
}

// PortErrors holds the AER counters of a root port, switch port or other bridge. Linux does not count every error at the
// card that has it: a link that drops is counted in Own of the port above the card, and a fatal error of the card itself
// usually only in Received of its root port.
type PortErrors struct {
	Port Address
	// Endpoints lists the functions behind the port at any depth, in ascending order, without bridges and virtual functions.
	Endpoints []Address
	// Own counts the errors that the port has detected. It is nil if unknown.
	Own *ErrorCounts
	// Received counts the error messages that a root port has received, from itself and from every function behind it. It
	// is nil for other ports.
	Received *ErrorCounts
	// AtSource is the sum of Own and the counters of all functions behind the port. If Received grows by more than
	// AtSource, the source of the remaining errors is unknown. AtSource falls when a function is removed.
	AtSource ErrorCounts
}
