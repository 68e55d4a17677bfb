package instances

import (
	"context"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/arq"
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
			r.markOccupiedMdevs(ctx, &p)
			isShareable := len(p.Handles) > 1 && !d.IsSet() && p.Handles[0].Type != arq.HandleTestPCI
			if !isShareable {
				continue
			}
			if err := r.checkConsumersAreIdentified(ctx, &p); err != nil {
				return err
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

func (r *restoration) isNewBind(a store.BindRecord) bool {
	return !slices.ContainsFunc(r.plan.Current, a.Describes)
}

func (r *restoration) isRunning() bool {
	return r.server.PowerState.IsOn() && !isStopped(r.server)
}

func (r *restoration) markOccupiedMdevs(ctx context.Context, p *reconcile.Deployable) {
	for _, h := range p.Handles {
		user := r.findUnboundMdevUser(ctx, h)
		// Only one guest can run on a mediated device, so the other definition is outdated.
		runsOnHandle := r.isRunning() && slices.Contains(r.view.ListUsers(h), strings.ToLower(r.server.ID))
		if user != "" && !runsOnHandle {
			r.plan.Occupied[h.ID] = user
		}
	}
}

// checkConsumersAreIdentified refuses while another server has a unit of a deployable, and nothing shows which.
func (r *restoration) checkConsumersAreIdentified(ctx context.Context, p *reconcile.Deployable) error {
	consumers, err := r.Cloud.listUnboundConsumers(ctx, r.Store, p.Provider(), r.server.ID)
	if err != nil {
		return err
	}
	for _, consumer := range consumers {
		isUnidentified, err := r.mayUseUnknownHandle(ctx, consumer, p)
		if err != nil {
			return err
		}
		if isUnidentified {
			return refuse("instance %s has a unit of %s without an ARQ, and the host does not show which; "+
				"restore that server first, or if its allocation is outdated, run %s", consumer, p.Name, formatUnsetCommand(p.Provider(), consumer))
		}
	}
	return nil
}

// mayUseUnknownHandle reports whether an instance may be on the host, and neither its definition nor a current record names one
// of a deployable's attach handles.
func (r *restoration) mayUseUnknownHandle(ctx context.Context, instance string, p *reconcile.Deployable) (bool, error) {
	r.readView(ctx)
	if hasNamedHandle(p, r.view.Guests[strings.ToLower(instance)]) {
		return false, nil
	}
	other, err := r.Cloud.LookUp(ctx, instance)
	if err != nil {
		return false, err
	}
	decision := arq.DecideRelease(arq.ReleaseEvidence{Instance: other.Instance})
	if r.isOffHost(decision, other.Host) {
		return false, nil
	}
	if decision != arq.KeepOnHost {
		return true, nil
	}
	rec, err := r.readRecord(ctx, other.Server, r.tree)
	return rec.needsRebuild() || !rec.hasProvider(p.Provider()), err
}
