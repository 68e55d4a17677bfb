package drivers

import (
	"fmt"
	"strings"

	"github.com/go-cyborg/cyborg/pci"
)

// hostUseReader is an optional interface of [Host.PCI]. sysfs.FS implements it.
type hostUseReader interface {
	HostUses() (map[pci.Address][]string, error)
}

// checkHostUses warns of functions that the host would lose to a guest.
func (c *HostCheck) checkHostUses(uses []pci.Use) (warnings []pci.Warning) {
	tree, ok := c.Host.PCI.(hostUseReader)
	if !ok || len(uses) == 0 {
		return nil
	}
	needed, err := tree.HostUses()
	if err != nil {
		c.Host.Logger.Debug("cannot find the functions that the host depends on", "error", err)
	}
	for _, use := range uses {
		if reasons := needed[use.Address]; len(reasons) > 0 && !use.Mediated {
			warnings = append(warnings, pci.Warning{
				Code: warnHostDepends, Where: use.Address.String(),
				Message: "the host depends on the function (" + strings.Join(reasons, "; ") + ") and would lose it to a guest; stop selecting it",
			})
		}
	}
	return warnings
}

// checkSharedGroups warns of IOMMU groups that hold several cards. The functions of one card, such as a GPU and its audio
// controller, usually share a group.
func checkSharedGroups(present []pci.Device, uses []pci.Use) (warnings []pci.Warning) {
	isAssigned := map[pci.Address]bool{}
	for _, use := range uses {
		isAssigned[use.Address] = !use.Mediated
	}
	var groups []int
	members := map[int][]pci.Device{}
	for _, d := range present {
		if d.IOMMUGroup == nil || !isAssigned[d.Address] || d.Class.IsForwardingBridge() {
			continue
		}
		if members[*d.IOMMUGroup] == nil {
			groups = append(groups, *d.IOMMUGroup)
		}
		members[*d.IOMMUGroup] = append(members[*d.IOMMUGroup], d)
	}
	for _, group := range groups {
		var addresses []string
		cards := map[pci.Address]bool{}
		for _, d := range members[group] {
			card := d.Address
			if d.Parent == nil { // virtual functions are meant for different guests
				card.Function = 0
			}
			addresses = append(addresses, d.Address.String())
			cards[card] = true
		}
		if len(cards) > 1 {
			warnings = append(warnings, pci.Warning{Code: warnSharedGroup, Where: addresses[0], Message: fmt.Sprintf(
				"%s share IOMMU group %d, so only one guest at a time can use them; enable ACS in the firmware, or use other slots",
				strings.Join(addresses, ", "), group)})
		}
	}
	return warnings
}
