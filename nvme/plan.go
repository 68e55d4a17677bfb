package nvme

import (
	"fmt"
	"strings"
)

// Method is one way to erase.
type Method string

// The methods a plan may contain.
const (
	MethodSanitizeCrypto Method = "sanitize-crypto"
	MethodSanitizeBlock  Method = "sanitize-block"
	MethodFormatCrypto   Method = "format-crypto"
	MethodFormatUser     Method = "format-user"
	MethodZero           Method = "zero"
)

// Assurance is the level of protection that an erase method provides.
type Assurance string

// Purge resists laboratory recovery; Clear only prevents recovery through the drive's interface (NIST SP 800-88).
const (
	Purge Assurance = "purge"
	Clear Assurance = "clear"
)

// Assurance returns the method's assurance level. A user-data Format is only Clear, because its effect depends on the
// vendor.
func (m Method) Assurance() Assurance {
	switch m {
	case MethodSanitizeCrypto, MethodSanitizeBlock, MethodFormatCrypto:
		return Purge
	}
	return Clear
}

func (m Method) isSanitize() bool { return m == MethodSanitizeCrypto || m == MethodSanitizeBlock }

func (m Method) isCrypto() bool { return m == MethodSanitizeCrypto || m == MethodFormatCrypto }

// Topology describes the controllers and namespaces that an erase command would affect or miss.
type Topology struct {
	// Exclusive: every controller of the NVM subsystem is ours and idle or part of this cleanup.
	Exclusive bool
	// Writable: every namespace to be cleaned can be written (not protected, not zoned or key-value).
	Writable bool
	// Detached: allocated namespaces exist that are attached to no controller; only a sanitize reaches them.
	Detached bool
	// Unallocated: there is capacity outside of every namespace; only a sanitize reaches it.
	Unallocated bool
	// Zoned: a namespace is zoned; only a sanitize is relied on to erase it.
	Zoned bool
}

// Plan is the erase of one drive. Attempts are in order; a later one may run only if the drive rejected the one
// before it as unsupported ([Status.Unsupported]) before anything started.
type Plan struct{ Attempts []Method }

// RefusedError reports that a drive cannot be erased under the policy. Such a drive must not be given to a tenant.
type RefusedError struct {
	Policy Policy
	// Reason explains why each method allowed by the policy is unusable.
	Reason string
}

// Error names the policy and the reason.
func (e *RefusedError) Error() string {
	return fmt.Sprintf("clear_action %s with clear_strategy %s is not possible: %s", e.Policy.Action, e.Policy.Strategy, e.Reason)
}

// NewPlan chooses the erase methods for a controller. It returns a [*PolicyError] for an invalid policy and a
// [*RefusedError] if no allowed method is both supported and safe.
func NewPlan(c Controller, t Topology, p Policy) (Plan, error) {
	if err := p.Validate(); err != nil {
		return Plan{}, err
	}
	p = p.withDefaults()
	quirk := findQuirk(c)
	var plan Plan
	var obstacles []string
	for _, m := range allowedMethods(p) {
		if m == MethodZero && p.Strategy == StrategyBlock && len(plan.Attempts) > 0 {
			break // zeroing replaces a block erase only on drives that have none
		}
		reason := quirk.reasonAgainst(m)
		if reason == "" {
			reason = findObstacle(m, c, t)
		}
		if reason != "" {
			obstacles = append(obstacles, string(m)+": "+reason)
			continue
		}
		plan.Attempts = append(plan.Attempts, m)
	}
	if len(plan.Attempts) == 0 {
		return Plan{}, &RefusedError{Policy: p, Reason: strings.Join(obstacles, "; ") + " (" + c.Capabilities() + ")"}
	}
	return plan, nil
}

// allowedMethods returns the methods that a policy allows, strongest first.
func allowedMethods(p Policy) []Method {
	switch {
	case p.Action == ActionZero:
		return []Method{MethodZero}
	case p.Action == ActionSanitize && p.Strategy == StrategyCrypto:
		return []Method{MethodSanitizeCrypto}
	case p.Action == ActionSanitize && p.Strategy == StrategyBlock:
		return []Method{MethodSanitizeBlock}
	case p.Action == ActionSanitize:
		return []Method{MethodSanitizeCrypto, MethodSanitizeBlock}
	case p.Strategy == StrategyCrypto:
		return []Method{MethodSanitizeCrypto, MethodFormatCrypto}
	case p.Strategy == StrategyBlock:
		return []Method{MethodSanitizeBlock, MethodFormatUser, MethodZero}
	}
	return []Method{MethodSanitizeCrypto, MethodSanitizeBlock, MethodFormatCrypto, MethodFormatUser, MethodZero}
}

// findObstacle returns the reason why a method is unusable, or "". Missing support takes precedence over topology.
func findObstacle(m Method, c Controller, t Topology) string {
	switch m {
	case MethodSanitizeCrypto:
		if !c.SanitizeCrypto {
			return "the drive has no such sanitize"
		}
		return sanitizeObstacle(c, t)
	case MethodSanitizeBlock:
		if !c.SanitizeBlock {
			return "the drive has no such sanitize"
		}
		return sanitizeObstacle(c, t)
	case MethodFormatCrypto:
		if c.Format && !c.FormatCrypto {
			return "the drive's format cannot erase by changing the key"
		}
		return formatObstacle(c, t)
	case MethodFormatUser:
		return formatObstacle(c, t)
	}
	return zeroObstacle(t)
}

const (
	reasonInUse       = "other controllers of the NVM subsystem are in use, or not known to be idle"
	reasonDetached    = "namespaces that are attached to no controller would keep their data"
	reasonZoned       = "the drive has a zoned namespace, which needs a sanitize"
	reasonUnallocated = "capacity outside of every namespace would keep its data"
)

func sanitizeObstacle(c Controller, t Topology) string {
	switch {
	case c.VirtualFunction:
		return "it erases the whole NVM subsystem, and this controller is a virtual function"
	case !t.Exclusive:
		return "it erases the whole NVM subsystem, and " + reasonInUse
	}
	return ""
}

func formatObstacle(c Controller, t Topology) string {
	switch {
	case !c.Format:
		return "the drive has no Format NVM command"
	case t.Zoned:
		return reasonZoned
	case t.Detached:
		return reasonDetached
	case t.Unallocated:
		return reasonUnallocated
	case !t.Exclusive && (c.FormatAll || c.EraseAll):
		return "on this drive it erases all namespaces, and " + reasonInUse
	}
	return ""
}

func zeroObstacle(t Topology) string {
	switch {
	case t.Zoned:
		return reasonZoned
	case !t.Writable:
		return "a namespace cannot be written, or is not known to be writable"
	case t.Detached:
		return reasonDetached
	case t.Unallocated:
		return reasonUnallocated
	}
	return ""
}
