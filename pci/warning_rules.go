package pci

import (
	"fmt"
	"slices"
)

// Base classes and subclasses that only a host's chipset has.
const (
	classHostBridge = 0x0600
	classISABridge  = 0x0601
	classIOMMU      = 0x0806
	classSMBus      = 0x0c05
)

func (c Class) isChipset() bool {
	return slices.Contains([]uint32{classHostBridge, classISABridge, classIOMMU, classSMBus}, c.code>>8)
}

// checkBreadth warns of a rule that selects more than cards. total is the number of the host's functions.
func (r *Rule) checkBreadth(selected []*Device, total int) []Warning {
	namesFunction := len(selected) == 1 && r.address.restrictsFunction()
	if len(selected) == 0 || r.namesDevices() || namesFunction {
		return nil
	}

	chipset := slices.IndexFunc(selected, func(d *Device) bool {
		isUnreportedBridge := d.Class.IsForwardingBridge() && !r.isVendorOnly() // see WarnBridge
		return d.Class.isChipset() || isUnreportedBridge
	})

	var fault string
	switch {
	case r.matchesAll():
		fault = "restricts nothing"
	case chipset >= 0:
		fault = fmt.Sprintf("offers functions of the chipset, such as %s (class %s),", selected[chipset].Address, selected[chipset].Class)
	case r.vendor == "" && r.address.coversFirstDomain():
		fault = "covers the whole domain of the chipset"
	default:
		return nil
	}

	return []Warning{{WarnMatchesAll, r.Location.String(), fmt.Sprintf(
		"the rule %s and selects %d of the host's %d pci devices; add vendor_id and product_id", fault, len(selected), total)}}
}

func (p *addressPattern) restrictsFunction() bool { return p.fields[3].words != nil }

// coversFirstDomain reports whether the pattern matches every address of domain 0000.
func (p *addressPattern) coversFirstDomain() bool {
	anyDomain := *p
	anyDomain.fields[0] = fieldSet{}
	return p.fields[0].has(0) && anyDomain.matchesAll()
}

// checkLaterRules warns if the first of a function's matching rules overrides the cleanup or the set of a later one.
func checkLaterRules(address Address, matching []*Rule) (warnings []Warning) {
	first := matching[0]
	warn := func(code WarningCode, consequence string, ignored *Rule, key string) {
		warnings = append(warnings, Warning{code, address.String(), fmt.Sprintf(
			"the device %s, because %s selects it; put %s first to use its %s", consequence, first.Location, ignored.Location, key)})
	}

	if i := slices.IndexFunc(matching, first.overridesCleanup); i >= 0 {
		consequence := "is not cleaned between guests"
		if first.Cleanup != nil {
			consequence = "is cleaned by another command"
		}
		warn(WarnCleanupIgnored, consequence, matching[i], keyCleanupCommand)
	}

	if i := slices.IndexFunc(matching, first.overridesSet); i >= 0 {
		consequence := "is offered alone"
		if first.set.by != "" {
			consequence = "belongs to another set"
		}
		warn(WarnSetIgnored, consequence, matching[i], keySet)
	}

	return warnings
}

func (r *Rule) overridesCleanup(later *Rule) bool {
	if later.Cleanup == nil {
		return false
	}
	return r.Cleanup == nil || !slices.Equal(r.Cleanup.Command, later.Cleanup.Command)
}

func (r *Rule) overridesSet(later *Rule) bool { return later.set.by != "" && later.set != r.set }
