package fleet

import (
	"encoding/json"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/ownership"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile"
)

// conflict describes the units of a provider that conflict with units in use.
type conflict struct {
	units   int
	blocker *store.Blocker // the first one
}

// countWithheld returns the number of a provider's otherwise free units that the conductor has reserved, and records
// the reasons. The stored number also includes orphaned ARQs and mdevs awaiting removal, whose handles are not free.
func (b *deviceBuilder) countWithheld(provider string, n handleCounts) int {
	w, ok := b.host.Withholdings[provider]
	if !ok {
		return 0
	}
	if b.host.conflicts == nil {
		b.host.conflicts = findConflicts(b.host.buildUsage())
	}
	c := b.host.conflicts[provider]
	if c.units > 0 {
		b.addReason(Reason{Code: CodeConflict, Detail: "conflicts with " + c.blocker.String()})
	}
	others := max(0, w.Units-c.units-n.leased)
	orphans := min(others, n.bound)
	if orphans > 0 {
		b.addReason(Reason{
			CodeWithheld, "an ARQ holds a unit that Placement does not allocate to its instance",
			"find it with `cyborg-manage arq list --orphaned`; if the instance is gone, run `cyborg-manage arq release ARQ`",
		})
	}
	if others > orphans {
		b.addReason(Reason{Code: CodeConflict, Detail: "reserved until the conductor confirms that a former holder has no allocation"})
	}
	if w.Manual > 0 {
		b.addReason(Reason{CodeReserved, "units were reserved by hand in Placement", "lower the reserved amount of provider " + provider})
	}
	return c.units + others - orphans + w.Manual
}

func findConflicts(usage store.Usage) map[string]conflict {
	counts, conflicts := ownership.CountStoredConflicts(usage), map[string]conflict{}
	for _, u := range usage.Units {
		if u.Held || counts[u.Provider] == conflicts[u.Provider].units {
			continue
		}
		if blocker := usage.FindBlocker(u, ""); blocker != nil {
			conflicts[u.Provider] = conflict{counts[u.Provider], blocker}
		}
	}
	return conflicts
}

// buildUsage returns an empty usage if the host has no valid topology. Withheld units are then still counted, but the
// conflicting function is not named.
func (h *hostRows) buildUsage() (usage store.Usage) {
	if json.Unmarshal([]byte(h.Topologies[h.HostKey(h.state.Host)]), &usage.Topology) != nil {
		return store.Usage{}
	}
	for _, d := range h.devices {
		awaitsCleanup := d.NeedsCleanup() && d.State != reconcile.StateAvailable
		for _, p := range d.Deployables {
			for _, handle := range p.Handles {
				_, isLeased := h.Leases[handle.ID]
				u := store.Unit{ID: handle.ID, Capacity: p.NumAccelerators, Provider: providerUUID(&p), Held: handle.InUse || isLeased || awaitsCleanup}
				if holders := h.Holders[handle.ID]; len(holders) > 0 {
					u.Held, u.ARQ, u.Instance = true, holders[0].ARQ, holders[0].Instance
				}
				u.Use, u.IsFunction = arq.UseOf(handle.Type, handle.Info, u.Instance)
				usage.Units = append(usage.Units, u)
			}
		}
	}
	return usage
}
