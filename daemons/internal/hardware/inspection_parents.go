package hardware

import "github.com/go-cyborg/cyborg/pci"

// AddParentRoles adds the cards whose virtual functions have a role. roles then has every function whose health an agent reads.
func AddParentRoles(roles map[pci.Address]Role, present []pci.Device) {
	for _, d := range present {
		if r, isWatched := roles[d.Address]; isWatched && d.Parent != nil {
			parent := roles[*d.Parent]
			parent.IsReported = parent.IsReported || r.IsReported
			roles[*d.Parent] = parent
		}
	}
}
