package placement

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
)

// AllocateReserved is like [Client.SetAllocations], but may take reserved units
// of the given providers. It lowers their reservations and writes the
// allocations in one Placement transaction, so the units are never available to
// another consumer. It then restores the reservations.
//
// Lowering a reservation uses POST /reshaper, which Placement's default policy
// grants only to the service role. The request is repeated if another writer
// changes a provider meanwhile; an outdated a.Generation remains a conflict.
func (c *Client) AllocateReserved(ctx context.Context, consumer string, a Allocations, providers ...string) error {
	original, lowered, err := c.reshape(ctx, consumer, a, providers)
	// A provider that needed no lowering is sent without a generation. If it is reserved meanwhile, the answer is a plain 409.
	for try := 1; (isWriteConflict(err) || hasStatus(err, http.StatusConflict)) && try < maxTries; try++ {
		if err := pause(ctx, try); err != nil {
			return err
		}
		original, lowered, err = c.reshape(ctx, consumer, a, providers)
	}
	if err != nil {
		return err
	}
	for id := range lowered {
		if failed := c.restoreInventories(ctx, id, lowered[id], original[id]); failed != nil {
			err = errors.Join(err, fmt.Errorf("restore reservation of provider %s after allocating: %w", id, failed))
		}
	}
	return err
}

// reshape writes the allocations together with the reservations that they need lowered, and returns those inventories.
func (c *Client) reshape(ctx context.Context, consumer string, a Allocations, providers []string) (original, lowered map[string]fullInventories, err error) {
	original, lowered = map[string]fullInventories{}, map[string]fullInventories{}
	for _, id := range providers {
		have, err := c.readInventories(ctx, id)
		if err != nil {
			return nil, nil, err
		}
		consumers, err := c.ProviderAllocations(ctx, id)
		if err != nil {
			return nil, nil, err
		}
		consumers[consumer] = a.Providers[id]
		if want := lowerReservations(have, consumers); !maps.Equal(want.Inventories, have.Inventories) {
			original[id], lowered[id] = have, want
		}
	}
	if len(lowered) == 0 {
		return nil, nil, c.SetAllocations(ctx, consumer, a)
	}
	err = c.do(ctx, request{
		method: http.MethodPost, route: "/reshaper", path: "reshaper", microversion: allocationMicroversion,
		body: map[string]any{"inventories": lowered, "allocations": map[string]allocationsBody{consumer: encodeAllocations(a)}},
		ok:   []int{http.StatusNoContent},
	})
	if hasStatus(err, http.StatusForbidden) {
		err = fmt.Errorf("allocating a reserved device needs the service role for the Placement user: %w", err)
	}
	return original, lowered, err
}

// lowerReservations returns inventories with just enough unreserved units for the consumers.
func lowerReservations(have fullInventories, consumers map[string]Resources) fullInventories {
	want := fullInventories{Generation: have.Generation, Inventories: map[string]fullInventory{}}
	for class, v := range have.Inventories {
		used := 0
		for _, resources := range consumers {
			used += resources[class]
		}
		v.Reserved = max(0, min(v.Reserved, v.Total-used))
		want.Inventories[class] = v
	}
	return want
}

// restoreInventories writes the original inventories back, unless another writer has changed them since their
// reservations were lowered.
func (c *Client) restoreInventories(ctx context.Context, provider string, lowered, original fullInventories) error {
	for try := 1; ; try++ {
		have, err := c.readInventories(ctx, provider)
		if err != nil || !maps.Equal(have.Inventories, lowered.Inventories) {
			return err
		}
		original.Generation = have.Generation
		err = c.writeInventories(ctx, provider, original)
		if !isWriteConflict(err) || try == maxTries {
			return err
		}
		if err := pause(ctx, try); err != nil {
			return err
		}
	}
}
