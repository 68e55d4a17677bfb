package agent

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/internal/hardware"
	"github.com/go-cyborg/cyborg/internal/digesttext"
	"github.com/go-cyborg/cyborg/pci"
)

// These optional interfaces of a [Driver] show what its rules select. The generic PCI driver has the first, the NVMe
// driver the second, and the vendors' drivers the third.
type (
	selectionLister interface {
		Select() (pci.Selection, error)
	}
	addressLister interface {
		Addresses() ([]pci.Address, error)
	}
	optionLister interface {
		NamedAddresses() map[pci.Address]string // the option that names each address
	}
)

// listSelections asks the drivers what their rules select. A driver that fails selects nothing; its discovery logs why.
func (a *Agent) listSelections(ctx context.Context) map[pci.Address]hardware.Selection {
	selections := map[pci.Address]hardware.Selection{}
	waiting, cancel := context.WithTimeout(ctx, discoverLimit)
	defer cancel()

	for i, d := range a.cfg.Drivers {
		unlock, err := a.driverLocks.lock(waiting, i, discoverLimit)
		if err != nil {
			continue
		}

		for address, s := range listDriverSelections(d) {
			earlier := selections[address]
			selections[address] = hardware.Selection{
				By:         strings.TrimSpace(earlier.By + " " + s.By),
				Rule:       cmp.Or(earlier.Rule, s.Rule),
				Settings:   cmp.Or(earlier.Settings, s.Settings),
				HasCleanup: earlier.HasCleanup || s.HasCleanup,
			}
		}

		unlock()
	}

	return selections
}

func listDriverSelections(driver Driver) map[pci.Address]hardware.Selection {
	selections := map[pci.Address]hardware.Selection{}
	switch d := driver.(type) {
	case selectionLister:
		selection, _ := d.Select()
		return listRuleSelections(driver.Name(), selection)
	case addressLister:
		addresses, _ := d.Addresses()
		for _, address := range addresses {
			selections[address] = hardware.Selection{By: driver.Name(), Rule: "the device_spec of " + driver.Name()}
		}
	case optionLister:
		for address, option := range d.NamedAddresses() {
			selections[address] = hardware.Selection{By: option, Rule: option}
		}
	}

	return selections
}

func listRuleSelections(driver string, selection pci.Selection) map[pci.Address]hardware.Selection {
	setOf := map[pci.Address]string{}
	for _, set := range selection.Sets {
		for _, member := range set.Members {
			setOf[member.Device.Address] = describeSetKind(set)
		}
	}

	selections := map[pci.Address]hardware.Selection{}
	for _, decision := range selection.Decisions {
		address := decision.Device.Address
		switch decision.Verdict {
		case pci.Selected, pci.Member:
			selections[address] = hardware.Selection{
				By:         driver,
				Rule:       decision.Rule.String(),
				Settings:   digestSettings(decision, setOf[address]),
				HasCleanup: decision.Cleanup != nil,
			}
		case pci.Excluded:
			selections[address] = hardware.Selection{Rule: "exclude_list"}
		}
	}

	return selections
}

// describeSetKind returns a text that depends on a set's rules, but not on its addresses. The first word of the set's name
// differs for each value of the key set. The rest can hold an address, so only a label keeps it.
func describeSetKind(set pci.Set) string {
	kind, _, _ := strings.Cut(set.Name, " ")
	if kind == "label" {
		kind = set.Name
	}
	return set.ResourceClass + " " + kind
}

// digestSettings summarizes what a rule gives a function, so that rules with the same effect have the same digest. The
// conductor stores the digest, so a change of this function makes moved cards look reselected.
func digestSettings(d pci.Decision, setKind string) string {
	var command []string
	if d.Cleanup != nil {
		command = d.Cleanup.Command
	}

	class := cmp.Or(d.ResourceClass, pci.ResourceClass)
	traits := slices.Sorted(slices.Values(d.Traits))
	digest := sha256.Sum256(digesttext.Format("%q %q %q %t %q %q", class, traits, d.PhysicalNetwork, d.Managed, setKind, command))
	return hex.EncodeToString(digest[:8])
}
