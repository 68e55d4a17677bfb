package pci

import "slices"

// DeviceSpec holds the inclusion rules from [pci] device_spec, in configuration order. A device is included if any rule
// matches it. The first matching rule sets the device's managed mode, resource class, traits, physical
// network and [Set]. The zero value includes nothing.
type DeviceSpec struct {
	// Rules are in configuration order.
	Rules []Rule
	// Warnings are about accepted but questionable entries, in configuration order.
	Warnings []Warning
}

// ExplicitManaged returns the locations of the rules that set "managed". If there are any, the conductor's RPC version
// cap must allow 1.1 (specification, "Startup and periodic reporting").
func (s DeviceSpec) ExplicitManaged() []Location {
	var out []Location
	for _, r := range s.Rules {
		if r.Managed != nil {
			out = append(out, r.Location)
		}
	}

	return out
}

// DevNames returns the interface names in the rules. A function loses its interfaces while a guest has it, so a program
// that selects repeatedly must restore them with package pci/devnames.
func (s DeviceSpec) DevNames() []string {
	var names []string
	for _, r := range s.Rules {
		if r.devname != "" {
			names = append(names, r.devname)
		}
	}

	return names
}

// Rule is one inclusion rule. All of its properties must hold for a device to
// match. The zero value matches every device.
type Rule struct {
	// Location identifies the rule in the configuration.
	Location Location
	// Managed is the managed mode, or nil if the rule does not set it.
	Managed *bool
	// Cleanup is the command of this rule, or of another rule that fills the same sets. It is nil if there is none.
	Cleanup *Cleanup `json:",omitempty"`

	vendor, product string // "" matches any
	address         addressPattern
	devname         string // "" when not given
	vgpuType        int    // 0 matches any

	class  string // "" selects the driver's default
	traits string // separated by spaces, which keeps Rule comparable

	network string // physical_network; "" if it is absent or null

	set setKind
}

// isManaged returns the rule's managed mode, which defaults to true.
func (r *Rule) isManaged() bool { return r.Managed == nil || *r.Managed }

// matchesAll reports whether the rule restricts nothing.
func (r *Rule) matchesAll() bool {
	return r.vendor == "" && r.matchesWholeVendor()
}

// isVendorOnly reports whether the rule restricts only the vendor.
func (r *Rule) isVendorOnly() bool {
	return r.vendor != "" && r.matchesWholeVendor()
}

// matchesWholeVendor reports whether the rule matches all devices of one vendor, or all devices of every vendor.
func (r *Rule) matchesWholeVendor() bool {
	return !r.namesDevices() && r.address.matchesAll()
}

// namesDevices reports whether the rule restricts anything but the vendor and the address.
func (r *Rule) namesDevices() bool {
	return r.product != "" || r.devname != "" || r.vgpuType != 0
}

// matches reports whether d satisfies all properties of the rule. With withParent, the exact address of a physical
// function also matches its virtual functions.
func (r *Rule) matches(d Device, facts *hostFacts, withParent bool) bool {
	isOtherVendor := r.vendor != "" && r.vendor != d.VendorID
	isOtherProduct := r.product != "" && r.product != d.ProductID
	if isOtherVendor || isOtherProduct {
		return false
	}

	if r.vgpuType != 0 && r.vgpuType != d.VGPUType {
		return false
	}

	concrete := r.address.concrete
	if r.devname != "" {
		a, ok := facts.netdevs[r.devname]
		if !ok {
			return false
		}

		if slices.Contains(d.NetDevs, r.devname) {
			return true
		}

		concrete = &a
	} else if r.address.matches(d.Address) {
		return true
	}

	return withParent && concrete != nil && facts.pfs[*concrete] && d.Parent != nil && *d.Parent == *concrete
}

// Violation describes one JSON Schema violation in an entry.
type Violation struct {
	// Pointer is the absolute JSON pointer to the invalid value, or "" for the whole entry.
	Pointer string
	// Keyword is the JSON Schema keyword that failed.
	Keyword string
}

// SchemaCheck validates one device_spec entry against its JSON Schema. The entry holds encoding/json values, with
// json.Number for numbers, and must not be modified. Package pci/specschema provides an implementation; most programs
// do not need it.
type SchemaCheck func(entry map[string]any) []Violation
