package instances

import (
	"context"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/nova"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile"
)

// The store repeats a recorded bind with the former attach handle, or with a free one of the same deployable. In a restored
// database, either may belong to a newer server.

// avoidOccupiedHandles keeps a recorded plan off the attach handles that other servers use without an ARQ.
func (r *restoration) avoidOccupiedHandles(ctx context.Context) error {
	r.plan.Occupied = map[int64]string{}
	for _, d := range r.site.Devices {
		for _, p := range d.Deployables {
			if !r.needsRebind(&p) {
				continue
			}
			neighbors, err := r.listNeighbors(ctx, &d, &p)
			if err != nil {
				return err
			}
			for _, instance := range neighbors {
				if err := r.markHandlesOf(ctx, instance, &p); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// needsRebind reports whether the plan has a bind of a deployable that is no longer in effect.
func (r *restoration) needsRebind(p *reconcile.Deployable) bool {
	return slices.ContainsFunc(r.plan.Devices, func(a store.BindRecord) bool {
		return hasNamedHandle(p, []string{a.HandleUUID}) && r.isNewBind(a)
	})
}

// listUnboundUsers returns the other instances that have an allocation of a deployable without an ARQ, or are defined or recorded with
// one of its free mediated devices. The store knows only the PCI functions of a definition.
func (r *restoration) listUnboundUsers(ctx context.Context, p *reconcile.Deployable) ([]string, error) {
	users, err := r.Cloud.listUnboundConsumers(ctx, r.Store, p.Provider(), r.server.ID)
	if err != nil {
		return nil, err
	}
	for _, h := range p.Handles {
		if h.Type == arq.HandleMDEV && !h.Held() {
			r.readView(ctx)
			users = append(users, r.listOtherUsers(h)...)
		}
	}
	unseen, err := r.listUnseenUsers(ctx, p)
	if err != nil {
		return nil, err
	}
	users = append(users, unseen...)
	slices.Sort(users)
	return slices.Compact(users), nil
}

// listNeighbors is [restoration.listUnboundUsers] for a deployable that servers can share, or that has mediated devices. Other
// deployables are protected by their allocation and by the store's checks.
func (r *restoration) listNeighbors(ctx context.Context, d *reconcile.Device, p *reconcile.Deployable) ([]string, error) {
	hasSeparateFunctions := len(p.Handles) > 1 && !d.IsSet() && p.Handles[0].Type == arq.HandlePCI
	if !hasSeparateFunctions && p.Handles[0].Type != arq.HandleMDEV {
		return nil, nil
	}
	return r.listUnboundUsers(ctx, p)
}

// markHandlesOf marks the attach handles of a deployable that another instance's definition or current record names. It refuses if
// that instance has a unit of the deployable, and nothing shows which.
func (r *restoration) markHandlesOf(ctx context.Context, instance string, p *reconcile.Deployable) error {
	other, err := r.Cloud.LookUp(ctx, instance)
	if err != nil {
		return err
	}
	if r.isOffHost(arq.DecideRelease(arq.ReleaseEvidence{Instance: other.Instance}), other.Host) {
		return nil
	}
	other.Server.ID = instance // Nova may not know it
	rec, err := r.readRecord(ctx, other.Server, r.tree)
	if err != nil {
		return err
	}
	var recorded []string
	if !rec.needsRebuild() {
		for _, a := range rec.devices {
			recorded = append(recorded, a.HandleUUID)
		}
	}
	r.readView(ctx)
	names := slices.Concat(recorded, r.view.Guests[strings.ToLower(instance)])
	mayNeedARQ := rec.units[p.Provider()] > 0 || rec.isOutdated // an outdated record may omit its units
	if mayNeedARQ && !hasNamedHandle(p, names) {
		return refuse("instance %s has a unit of %s without an ARQ, and the host does not show which; wait if Nova is working on that server, "+
			"and otherwise restore it first; if no such server exists, run %s", instance, p.Name, formatUnsetCommand(p.Provider(), instance))
	}
	hasPriority := other.Presence == arq.ServerExists && keepsHandle(r.server, other.Server, len(recorded) > 0)
	for _, h := range p.Handles {
		if h.Held() || !slices.ContainsFunc(names, namesHandle(h)) {
			continue
		}
		staysWithServer := r.runsOn(h) || (r.isPlanned(h.UUID) && hasPriority)
		if !staysWithServer {
			r.plan.Occupied[h.ID] = instance
		}
	}
	return nil
}

// keepsHandle reports whether a server keeps its recorded attach handle against a neighbor that names it too.
func keepsHandle(server, neighbor nova.Server, neighborHasRecord bool) bool {
	if mayBeRunning(neighbor) {
		return isRunning(server) && !isRunning(neighbor) // the power state of a server in ERROR is the weaker evidence
	}
	// A neighbor with a record starts on its own ARQs, or gets another handle.
	return neighborHasRecord || server.PowerState.IsOn()
}
