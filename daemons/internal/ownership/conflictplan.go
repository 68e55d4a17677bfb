package ownership

import (
	"slices"

	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/pci"
)

// allocatedFunc returns the number of units of a provider that Placement allocates to an instance.
type allocatedFunc func(provider, instance string) int

func nothingAllocated(string, string) int { return 0 }

// conflictPlan finds a host's free units (attach handles) that conflict with units in use. New instances cannot use
// such units.
type conflictPlan struct {
	usage     store.Usage
	allocated allocatedFunc
	holders   []pci.Use
	isHeld    map[int64]bool    // by unit ID
	held      map[[2]string]int // number of units by provider and instance
}

// CountStoredConflicts returns, by provider, the number of units that conflict with the units held in the database.
func CountStoredConflicts(usage store.Usage) map[string]int {
	return countConflicts(usage, nothingAllocated)
}

// countConflicts returns the number of units to reserve on each provider. It calls the function "allocated" only for
// units that could have a conflict.
func countConflicts(usage store.Usage, allocated allocatedFunc) map[string]int {
	p := conflictPlan{usage: usage, allocated: allocated, isHeld: map[int64]bool{}, held: map[[2]string]int{}}
	p.findHolders()
	capacity, unblocked := map[string]int{}, map[string]int{}
	for _, u := range usage.Units {
		at, conflict := usage.Topology.FirstConflict(u.Use, p.holders)
		switch {
		case !u.IsFunction, p.isHeld[u.ID], at < 0:
			unblocked[u.Provider]++
		case conflict == pci.ConflictGroup && p.hasUnboundAllocation(u, p.holders[at].Instance):
			p.addHolder(u, p.holders[at].Instance) // the same instance is about to bind this member of the IOMMU group too
			unblocked[u.Provider]++
		default:
			capacity[u.Provider] = u.Capacity
		}
	}
	counts := map[string]int{}
	for provider, units := range capacity { // a deployable can have more or fewer handles than units
		counts[provider] = max(0, units-unblocked[provider])
	}
	return counts
}

// findHolders adds the units in use to the plan. A unit without an ARQ still counts as in use while Placement allocates
// it to its former instance. That instance might still be running, or might be restored later.
func (p *conflictPlan) findHolders() {
	for _, u := range p.usage.Units {
		if u.Held && u.IsFunction {
			p.addHolder(u, u.Use.Instance)
		}
	}
	for _, u := range p.usage.Units {
		former := p.usage.Former[u.UUID]
		if len(former) == 0 || !canConflict(p.usage, u) {
			continue
		}
		if i := slices.IndexFunc(former, func(instance string) bool { return p.hasUnboundAllocation(u, instance) }); i >= 0 {
			p.addHolder(u, former[i])
		}
	}
}

func (p *conflictPlan) addHolder(u store.Unit, instance string) {
	u.Use.Instance = instance
	p.holders, p.isHeld[u.ID] = append(p.holders, u.Use), true
	if u.Capacity > 1 { // with a capacity of 1, one allocation covers all handles of the deployable
		p.held[[2]string{u.Provider, instance}]++
	}
}

// hasUnboundAllocation reports whether an instance's allocation on u's provider exceeds the units that the instance is
// known to hold there.
func (p *conflictPlan) hasUnboundAllocation(u store.Unit, instance string) bool {
	return instance != "" && p.allocated(u.Provider, instance) > p.held[[2]string{u.Provider, instance}]
}

func canConflict(usage store.Usage, free store.Unit) bool {
	return slices.ContainsFunc(usage.Units, func(other store.Unit) bool {
		return other.IsFunction && other.ID != free.ID && usage.Topology.Conflict(free.Use, other.Use) != ""
	})
}
