package ownership

import (
	"context"

	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile/placement"
)

// hostCache avoids Placement requests for providers whose generation has not changed. The cache is safe to discard.
type hostCache struct {
	lock      chan struct{} // guards the other fields
	consumers map[string]consumers
	verified  map[string]verification
	settled   bool // the last update succeeded
}

// consumers holds a provider's cached allocations. Adding an allocation changes the provider's generation, but deleting
// one might not.
type consumers struct {
	generation int
	byInstance map[string]placement.Resources
}

// verification describes a provider whose reservation was found correct.
type verification struct {
	generation, conflicts int
	withholding           store.Withholding
}

// withHost calls f with exclusive use of a host's cache.
func (t *Tracker) withHost(ctx context.Context, host string, f func(*hostCache) error) error {
	t.hostsMu.Lock()
	cache := t.hosts[host]
	if cache == nil {
		cache = &hostCache{lock: make(chan struct{}, 1), consumers: map[string]consumers{}, verified: map[string]verification{}}
		t.hosts[host] = cache
	}
	t.hostsMu.Unlock()
	select {
	case cache.lock <- struct{}{}:
		defer func() { <-cache.lock }()
		return f(cache)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// hostView is a snapshot of a host's device conflicts. It contacts Placement only if conflicts are possible on the
// host.
type hostView struct {
	*hostCache
	host        string
	client      *placement.Client
	usage       store.Usage
	conflicts   map[string]int  // units to reserve, by provider
	generations map[string]int  // nil until needed
	isFresh     map[string]bool // providers whose consumers this view has read
}

func (t *Tracker) readHost(ctx context.Context, host string, cache *hostCache) (*hostView, error) {
	usage, err := t.cfg.Store.Usage(ctx, host)
	if err != nil {
		return nil, err
	}
	v := &hostView{hostCache: cache, host: host, client: t.cfg.Placement, usage: usage, isFresh: map[string]bool{}}
	v.conflicts = countConflicts(usage, func(provider, instance string) (n int) {
		if err == nil {
			n, err = v.readAllocated(ctx, provider, instance)
		}
		return n
	})
	return v, err
}

// readGeneration returns the generation of a provider. found is false if the provider is not in the host's tree.
func (v *hostView) readGeneration(ctx context.Context, provider string) (generation int, found bool, err error) {
	if v.generations == nil {
		tree, err := v.client.Tree(ctx, v.host)
		if err != nil {
			return 0, false, err
		}
		v.generations = make(map[string]int, len(tree.Providers))
		for _, p := range tree.Providers {
			v.generations[p.UUID] = p.Generation
		}
	}
	generation, found = v.generations[provider]
	if !found { // a recreated provider with this UUID would reuse the cached generation numbers
		delete(v.consumers, provider)
		delete(v.verified, provider)
	}
	return generation, found, nil
}

func (v *hostView) readAllocated(ctx context.Context, provider, instance string) (n int, err error) {
	generation, found, err := v.readGeneration(ctx, provider)
	if !found {
		return 0, err
	}
	known, isCached := v.consumers[provider]
	if !v.isFresh[provider] && (!isCached || known.generation != generation || known.byInstance[instance] != nil) {
		if known.byInstance, err = v.client.ProviderAllocations(ctx, provider); err != nil {
			return 0, err
		}
		known.generation = generation
		v.consumers[provider], v.isFresh[provider] = known, true
	}
	for _, amount := range known.byInstance[instance] {
		n += amount
	}
	return n, nil
}
