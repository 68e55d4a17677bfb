package conductor

import (
	"context"
	"fmt"

	"github.com/go-cyborg/cyborg/reconcile"
)

// PruneProviders deletes the empty resource providers that removed devices left under a host and returns their names.
// It skips providers that Cyborg did not create, and those that have a deployable or may have inventory. With dryRun
// it only returns the names. After an error, names holds the providers deleted so far.
func (f Forgetter) PruneProviders(ctx context.Context, host string, dryRun bool) (names []string, err error) {
	checker, ok := f.Placement.(reconcile.InventoryChecker)
	if !ok {
		return nil, nil
	}
	plan, err := (&reconcile.Runner{Store: f.Store, Placement: f.Placement}).Plan(ctx, host, nil)
	if err != nil {
		return nil, err
	}
	for _, p := range plan.Problems {
		if p.Reason != reconcile.ReasonOrphan {
			continue
		}
		provider := reconcile.ProviderUUID(p.Deployable)
		hasInventory, err := checker.HasInventory(ctx, provider)
		if hasInventory {
			continue
		}
		if err == nil && !dryRun {
			err = f.Placement.Drop(ctx, provider, "")
		}
		if err != nil {
			return names, fmt.Errorf("prune provider %s: %w", p.Deployable, err)
		}
		names = append(names, p.Deployable)
	}
	return names, nil
}
