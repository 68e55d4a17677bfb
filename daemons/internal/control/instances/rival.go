package instances

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile"
)

// A database from before a [Restorer.Replace] gives a server its old device, which another server may have by now.

// rivalTimeout is short, because servers must be able to start while Placement is down.
const rivalTimeout = 3 * time.Second

// newARQAge is too short for a backup, a replacement and a restore. It covers the listings that follow a bind.
const newARQAge = time.Minute

var errRivalsUnchecked = errors.New("cannot ask Placement whether a card has gone to another server")

// checkRivals refuses a server whose device has gone to another. If Placement is down, it allows the server and returns that error.
func (g Guard) checkRivals(ctx context.Context, server guardedServer) (arq.AttachDecision, error) {
	if server.hasOnlyNewARQs() || server.Presence == arq.ServerDeleted {
		return arq.AttachAllowed, nil
	}
	rival, err := g.Store.FindRival(ctx, server.bound)
	if rival == nil && err == nil {
		limited, cancel := context.WithTimeout(ctx, rivalTimeout)
		defer cancel()
		rival, err = g.Cloud.findAllocatedRival(limited, g.Store, server.bound)
	}
	switch {
	case errors.Is(err, errRivalsUnchecked):
		return arq.AttachAllowed, err
	case err != nil:
		return arq.AttachUnverified, err
	case rival != nil:
		return arq.AttachWrongDevice, fmt.Errorf("%s; run cyborg-manage arq restore %s", rival, server.id)
	}
	return arq.AttachAllowed, nil
}

func (s guardedServer) hasOnlyNewARQs() bool {
	isOld := func(q arq.Request) bool { return time.Since(q.CreatedAt).Abs() >= newARQAge }
	return s.Status == "BUILD" || !slices.ContainsFunc(s.bound, isOld)
}

// findRival has the evidence of [Guard.checkRivals], and also asks the host. It fails if Placement does.
func (r *restoration) findRival(ctx context.Context) (*store.Rival, error) {
	bound := filterBound(r.plan.Current)
	if rival, err := r.Store.FindRival(ctx, bound); rival != nil || err != nil {
		return rival, err
	}
	if rival, err := r.Cloud.findAllocatedRival(ctx, r.Store, bound); rival != nil || err != nil {
		return rival, err
	}
	return r.findMediatedRival(ctx), nil
}

// findMediatedRival returns a guest that is defined with a mediated device of the record, while the server is defined without it.
// The agent's reports do not show that.
func (r *restoration) findMediatedRival(ctx context.Context) *store.Rival {
	instance := strings.ToLower(r.server.ID)
	for _, a := range r.record.devices {
		getsSubstitute := r.isNewBind(a) && r.isBoundToOther(a.HandleUUID)
		if !r.mayBeMediated(a) || getsSubstitute {
			continue
		}
		r.readView(ctx)
		users := r.view.ListUsers(reconcile.Handle{UUID: a.HandleUUID})
		isDefinedOtherwise := len(r.view.Guests[instance]) > 0 && !slices.Contains(users, instance)
		if isDefinedOtherwise && len(users) > 0 {
			return &store.Rival{Instance: slices.Min(users), Device: a.DeviceUUID, Witness: "libvirt's definitions"}
		}
	}
	return nil
}

// isBoundToOther reports whether another instance has an ARQ for an attach handle.
func (r *restoration) isBoundToOther(handleUUID string) bool {
	for _, h := range listHandles(r.site.Devices) {
		for _, holder := range r.site.Holders[h.ID] {
			if h.UUID == handleUUID && !strings.EqualFold(holder.Instance, r.server.ID) {
				return true
			}
		}
	}
	return false
}

// findAllocatedRival takes the bound ARQs of one instance. A failure of Placement is an [errRivalsUnchecked], unless
// Placement has already contradicted the ARQs.
func (c Cloud) findAllocatedRival(ctx context.Context, db GuardStore, bound []arq.Request) (*store.Rival, error) {
	superseded, err := c.listSuperseded(ctx, bound)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errRivalsUnchecked, err)
	}
	for _, q := range superseded {
		// Allocations follow a renumbering later than ARQs.
		if renames, err := db.ListRenames(ctx, q.Hostname); err != nil || len(renames) > 0 {
			return nil, err
		}
		consumers, err := c.listUnboundConsumers(ctx, db, q.DeviceRPUUID, q.InstanceUUID)
		if err != nil {
			return nil, err
		}
		if len(consumers) > 0 {
			return &store.Rival{Instance: consumers[0], Device: q.Device.UUID, Provider: q.DeviceRPUUID, Witness: "Placement"}, nil
		}
	}
	return nil, nil
}

// listUnboundConsumers returns the other instances that have an allocation of a provider but no ARQ for it.
func (c Cloud) listUnboundConsumers(ctx context.Context, db GuardStore, provider, instance string) (unbound []string, err error) {
	consumers, err := c.Placement.ProviderAllocations(ctx, provider)
	if err != nil {
		return nil, fmt.Errorf("read the allocations of provider %s: %w", provider, err)
	}
	for _, consumer := range slices.Sorted(maps.Keys(consumers)) {
		requests, err := db.Requests(ctx, store.RequestFilter{Instance: consumer})
		if err != nil {
			return nil, err
		}
		if countRequests(requests, provider) == 0 && !strings.EqualFold(consumer, instance) {
			unbound = append(unbound, consumer)
		}
	}
	return unbound, nil
}

// listSuperseded returns the ARQs of cards that lack an allocation, if Placement gives their instance another device instead.
// For a drive, the recorded owner is better evidence.
func (c Cloud) listSuperseded(ctx context.Context, bound []arq.Request) ([]arq.Request, error) {
	cards := slices.DeleteFunc(slices.Clone(bound), func(q arq.Request) bool { return q.Device.Type == arq.DeviceTypeNVMe })
	if len(cards) == 0 {
		return nil, nil
	}
	allocation, err := c.Placement.Allocations(ctx, cards[0].InstanceUUID)
	unallocated := slices.DeleteFunc(cards, func(q arq.Request) bool { return allocation.Has(q.DeviceRPUUID) })
	if err != nil || allocation.IsEmpty() || len(unallocated) == 0 {
		return nil, err
	}
	tree, err := c.Placement.Tree(ctx, unallocated[0].Hostname)
	if _, lacksRoot := errors.AsType[*reconcile.NoRootError](err); lacksRoot {
		return nil, nil
	}
	isSubstitute := func(p reconcile.Provider) bool {
		units := 0
		for _, amount := range allocation.Providers[p.UUID] {
			units += amount
		}
		return isDeviceProvider(p) && units > countRequests(bound, p.UUID)
	}
	if err != nil || !slices.ContainsFunc(tree.Providers, isSubstitute) {
		return nil, err
	}
	return unallocated, nil
}

func countRequests(requests []arq.Request, provider string) (n int) {
	for _, q := range requests {
		if q.DeviceRPUUID == provider {
			n++
		}
	}
	return n
}
