package instances

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/hardware"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile"
)

// GuardStore is the part of the database that a [Guard] uses.
type GuardStore interface {
	BindHistory(ctx context.Context, instance string) ([]store.BindRecord, error)
	HasExtensions(ctx context.Context) (bool, error)
	FindWrongDevice(ctx context.Context, bound []arq.Request) (m *hardware.Mismatch, hasMoved bool, err error)
}

// Guard checks that an instance's ARQs are bound on the right host: the instance's current host, or the destination of
// a move. It also checks that their addresses still have their devices. It caches nothing, because an evacuation can
// fail at any moment. Checking a healthy instance takes one request to Nova. Without Placement, only the addresses are checked.
type Guard struct {
	Store GuardStore
	Cloud Cloud
}

// Check decides whether the ARQs of an instance may be listed. If the decision is [arq.AttachUnverified] or
// [arq.AttachWrongDevice], the error gives the cause.
func (g Guard) Check(ctx context.Context, instance string, requests []arq.Request) (arq.AttachDecision, error) {
	bound := filterBound(requests)
	if len(bound) == 0 {
		return arq.AttachAllowed, nil
	}
	mismatch, hasMoved, err := g.Store.FindWrongDevice(ctx, bound)
	switch {
	case err != nil:
		return arq.AttachUnverified, err
	case hasMoved:
		return arq.AttachUnverified, fmt.Errorf("a device of instance %s has just moved to a new address", instance)
	case mismatch != nil:
		return g.checkWrongDevice(ctx, instance, mismatch)
	case g.Cloud.Placement == nil:
		return arq.AttachAllowed, nil
	}
	return g.checkHost(ctx, instance, bound)
}

// checkWrongDevice asks Nova only whether the server is deleted.
func (g Guard) checkWrongDevice(ctx context.Context, instance string, mismatch *hardware.Mismatch) (arq.AttachDecision, error) {
	e := arq.AttachEvidence{WrongDevice: true}
	e.Instance, _ = g.Cloud.findInstance(ctx, instance) // without an answer, the server may exist
	if decision := arq.DecideAttach(e); decision != arq.AttachWrongDevice {
		return decision, nil
	}
	return arq.AttachWrongDevice, errors.New(mismatch.String())
}

func (g Guard) checkHost(ctx context.Context, instance string, bound []arq.Request) (arq.AttachDecision, error) {
	history, err := g.Store.BindHistory(ctx, instance)
	if err != nil {
		return arq.AttachUnverified, err
	}
	ctx, cancel := context.WithTimeout(ctx, evidenceTimeout)
	defer cancel()
	host := bound[0].Hostname
	former := slices.DeleteFunc(slices.Clone(history), func(a store.BindRecord) bool {
		return strings.EqualFold(a.Hostname, host) || slices.ContainsFunc(bound, a.Describes)
	})
	e := arq.AttachEvidence{
		HasMoved:     len(former) > 0,
		SeveralHosts: slices.ContainsFunc(bound, func(q arq.Request) bool { return !strings.EqualFold(q.Hostname, host) }),
	}
	if e.HasHistory, err = g.Store.HasExtensions(ctx); err != nil {
		return arq.AttachUnverified, err
	}
	var novaErr, placementErr error
	switch e.Instance, novaErr = g.Cloud.findInstance(ctx, instance); e.Instance.Presence {
	case arq.ServerDeleted:
	case arq.ServerExists:
		e.OnHost = g.Cloud.areOnHost(ctx, bound, history, e.Instance.Host)
		if !e.OnHost && strings.HasPrefix(e.Instance.Task, "rebuild") {
			if e.Evacuating, err = g.isEvacuating(ctx, instance, bound); err != nil {
				return arq.AttachUnverified, err
			}
		}
	default:
		e.Allocations, placementErr = g.locateAllocations(ctx, instance, bound, former)
	}
	decision := arq.DecideAttach(e)
	if decision != arq.AttachUnverified {
		return decision, nil
	}
	if e.Instance.Presence == arq.NovaUnreadable {
		novaErr = errors.New("[nova] is missing or its credentials cannot read servers")
	}
	return decision, fmt.Errorf("locate instance %s: %w", instance, errors.Join(novaErr, placementErr))
}

// isEvacuating reports whether a server's current rebuild is an evacuation to the host of its ARQs. If Nova denies
// access to its records, isEvacuating checks Placement instead. That works because Nova removes the target host's
// allocation when an evacuation fails.
func (g Guard) isEvacuating(ctx context.Context, instance string, bound []arq.Request) (bool, error) {
	inPlace, actionsErr := g.Cloud.Nova.IsRebuiltInPlace(ctx, instance)
	last, recordErr := g.Cloud.Nova.LastEvacuation(ctx, instance)
	if inPlace || last.HasFailed() {
		return false, nil
	}
	for _, err := range []error{actionsErr, recordErr} {
		if isOutage(err) {
			return false, err
		}
	}
	if actionsErr == nil && last.DestNode != "" {
		return g.Cloud.areOnHost(ctx, bound, nil, last.DestNode), nil
	}
	where, err := g.locateAllocations(ctx, instance, bound, nil)
	return where == arq.AllocatedHere, err
}

func (g Guard) locateAllocations(ctx context.Context, instance string, bound []arq.Request, former []store.BindRecord) (arq.Whereabouts, error) {
	allocations, err := g.Cloud.Placement.Allocations(ctx, instance)
	if err != nil {
		return arq.AllocationsUnknown, err
	}
	if allocations.IsEmpty() {
		return arq.AllocatedNowhere, nil
	}
	isAllocated := func(p reconcile.Provider) bool { return allocations.Has(p.UUID) }
	for _, q := range bound {
		if allocations.Has(q.DeviceRPUUID) {
			continue
		}
		// The device is not allocated. The instance can be on the device's host only if it has another allocation
		// there.
		if tree, err := g.Cloud.Placement.Tree(ctx, q.Hostname); err != nil || !slices.ContainsFunc(tree.Providers, isAllocated) {
			return arq.AllocatedElsewhere, err
		}
	}
	if slices.ContainsFunc(former, func(a store.BindRecord) bool { return allocations.Has(a.ProviderUUID) }) {
		return arq.AllocatedOnBoth, nil
	}
	return arq.AllocatedHere, nil
}
