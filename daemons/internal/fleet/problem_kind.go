package fleet

import "slices"

// Severity says how urgent a problem is. The values are those of the alerts' label.
type Severity string

// The values of [Severity].
const (
	SeverityCritical Severity = "critical" // servers can fail to run or start
	SeverityWarning  Severity = "warning"  // capacity is lost or at risk until an operator acts
	SeverityInfo     Severity = "info"     // the state may be intended, and raises no alert
)

// rank is lower for a worse severity.
func (s Severity) rank() int {
	return slices.Index([]Severity{SeverityCritical, SeverityWarning, SeverityInfo}, s)
}

// Kind describes all problems with one code.
type Kind struct {
	Code     Code
	Severity Severity
	Meaning  string
	// Remedy is a summary. Each [Problem] has the ways that fit its devices and servers.
	Remedy string
	// Procedure is the section of the manual that says what to do: a path relative to docs/operator, with an anchor.
	Procedure string
	// DriveProcedure replaces Procedure for NVMe drives. It is empty if they need no other.
	DriveProcedure string
	// Explains lists the problems that this one causes on its devices, or on its host if it has no address.
	Explains []Code
	// Alert names the problem's own alert rule. If it is empty, the rule CyborgProblem applies.
	Alert  string
	Health Health
	// IsOftenBrief means that ordinary builds and deletes cause the problem, for less than [SettlingTime].
	IsOftenBrief bool
	// IsOfCloud means that the cause is on no host. Each affected host has the problem, but together they count as one.
	IsOfCloud bool

	isDeviceReason bool // each reason of a device with this code is a problem
	isOfOneCard    bool // the problem is independent of the other members of a set
}

// ListKinds returns the table of all problems. Callers must not change the lists in it.
func ListKinds() []Kind { return slices.Clone(kinds) }

// Kind returns the table's entry. An unknown code, which a newer conductor may have stored, is a warning.
func (c Code) Kind() Kind {
	if i := c.rank(); i < len(kinds) {
		return kinds[i]
	}
	return Kind{Code: c, Severity: SeverityWarning}
}

// rank returns the position in the table. Unknown codes come last.
func (c Code) rank() int {
	for i := range kinds {
		if kinds[i].Code == c {
			return i
		}
	}
	return len(kinds)
}
