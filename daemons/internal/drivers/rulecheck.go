package drivers

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/agent/pcidriver"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/pci/sysfs"
)

// checkIgnoredRules warns of [pci] rules whose cleanup or set has no effect, because another driver offers their functions.
// A rule that matches no such function causes no warning, so hosts with different drivers can share a file.
func (c *HostCheck) checkIgnoredRules(present []pci.Device, reported map[string][]*cyborg.DriverDevice) (warnings []pci.Warning) {
	others := maps.Clone(reported)
	delete(others, pcidriver.Name)
	_, owners := listUses(others)
	if len(owners) == 0 || !slices.ContainsFunc(c.Options.DeviceSpec, mentionsProtection) {
		return nil
	}
	spec, err := c.parseRules()
	if err != nil {
		return []pci.Warning{{
			Code: pci.WarnCleanupIgnored, Where: "[pci] device_spec",
			Message: "every cleanup_command and set is ignored, because pci_driver is not enabled; the rules are also invalid: " + err.Error(),
		}}
	}
	offered := slices.DeleteFunc(slices.Clone(present), func(d pci.Device) bool { return owners[d.Address] == "" })
	if spec.NeedsVGPUTypes() {
		offered, _ = sysfs.ReadVGPUTypes(c.Host.PCI, offered) // an unreadable type matches no rule
	}
	excluded, _ := pci.ParseExcludeLines(c.Options.ExcludeList, c.Options.ExcludePlaces) // checkFunctions reports the error
	for _, rule := range spec.Rules {
		alone := pci.Selector{Spec: pci.DeviceSpec{Rules: []pci.Rule{rule}}, Exclude: excluded, AllowUnsafe: true}
		for _, decision := range alone.Select(offered).Decisions {
			warnings = append(warnings, describeIgnoredRule(decision, owners[decision.Device.Address])...)
		}
	}
	return warnings
}

// mentionsProtection reports whether a value, which may be invalid, has a cleanup command or a set.
func mentionsProtection(value pci.OptionValue) bool {
	return strings.Contains(value.Text, "cleanup_command") || strings.Contains(value.Text, `"set"`)
}

// parseRules parses valid rules only once, because address patterns are costly.
func (c *HostCheck) parseRules() (*pci.DeviceSpec, error) {
	if c.rules == nil {
		spec, err := pci.ParseDeviceSpec(c.Options.DeviceSpec, nil)
		if err != nil {
			return nil, err
		}
		c.rules = &spec
	}
	return c.rules, nil
}

// describeIgnoredRule returns a warning for each protection that a decision has and the function's actual driver ignores.
func describeIgnoredRule(d pci.Decision, driver string) (warnings []pci.Warning) {
	warn := func(code pci.WarningCode, key, consequence string) {
		warnings = append(warnings, pci.Warning{Code: code, Where: d.Device.Address.String(), Message: fmt.Sprintf(
			"the %s of %s is ignored, because %s offers the function, so %s; use pci_driver instead in [agent] enabled_drivers, or narrow the rule",
			key, d.Rule, driver, consequence)})
	}
	if d.Cleanup != nil {
		warn(pci.WarnCleanupIgnored, "cleanup_command", "the command does not run between guests")
	}
	if d.Verdict == pci.Member {
		warn(pci.WarnSetIgnored, "set", "different guests can get its members")
	}
	return warnings
}
