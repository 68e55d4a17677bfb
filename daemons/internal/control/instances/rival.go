package instances

import (
	"context"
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

// checkRivals refuses a server whose device has gone to another.
func (g Guard) checkRivals(ctx context.Context, server guardedServer) (arq.AttachDecision, error) {
	hasNewARQs := server.Status == "BUILD"
	if hasNewARQs || server.Presence == arq.ServerDeleted {
		return arq.AttachAllowed, nil
	}
	rival, err := g.Cloud.findRival(ctx, g.Store, server.bound)
	switch {
	case err != nil:
		return arq.AttachUnverified, err
	case rival != nil:
		return arq.AttachWrongDevice, fmt.Errorf("%s; run cyborg-manage arq restore %s", rival, server.id)
	}
	return arq.AttachAllowed, nil
}

// findRival takes the bound ARQs of one instance. Only database failures are errors.
func (c Cloud) findRival(ctx context.Context, db GuardStore, bound []arq.Request) (*store.Rival, error) {
	if rival, err := db.FindRival(ctx, bound); rival != nil || err != nil {
		return rival, err
	}
	limited, cancel := context.WithTimeout(ctx, rivalTimeout)
	defer cancel()
	for _, q := range c.listSuperseded(limited, bound) {
		// Allocations follow a renumbering later than ARQs.
		if renames, err := db.ListRenames(ctx, q.Hostname); err != nil || len(renames) > 0 {
			return nil, err
		}
		consumers, _ := c.Placement.ProviderAllocations(limited, q.DeviceRPUUID) // see rivalTimeout
		for _, consumer := range slices.Sorted(maps.Keys(consumers)) {
			requests, err := db.Requests(ctx, store.RequestFilter{Instance: consumer})
			if err != nil {
				return nil, err
			}
			if !usesProvider(requests, q.DeviceRPUUID) && !strings.EqualFold(consumer, q.InstanceUUID) {
				return &store.Rival{Instance: consumer, Device: q.Device.UUID, Witness: "Placement"}, nil
			}
		}
	}
	return nil, nil
}

// listSuperseded returns the ARQs of cards that lack an allocation, if Placement gives their instance another device instead.
// For a drive, the recorded owner is better evidence.
func (c Cloud) listSuperseded(ctx context.Context, bound []arq.Request) []arq.Request {
	cards := slices.DeleteFunc(slices.Clone(bound), func(q arq.Request) bool { return q.Device.Type == arq.DeviceTypeNVMe })
	if len(cards) == 0 {
		return nil
	}
	allocation, err := c.Placement.Allocations(ctx, cards[0].InstanceUUID)
	unallocated := slices.DeleteFunc(cards, func(q arq.Request) bool { return allocation.Has(q.DeviceRPUUID) })
	if err != nil || len(unallocated) == 0 {
		return nil
	}
	tree, err := c.Placement.Tree(ctx, unallocated[0].Hostname)
	isSubstitute := func(p reconcile.Provider) bool {
		return isDeviceProvider(p) && allocation.Has(p.UUID) && !usesProvider(bound, p.UUID)
	}
	if err != nil || !slices.ContainsFunc(tree.Providers, isSubstitute) {
		return nil
	}
	return unallocated
}

func usesProvider(requests []arq.Request, provider string) bool {
	return slices.ContainsFunc(requests, func(q arq.Request) bool { return q.DeviceRPUUID == provider })
}
