package conductor

import (
	"cmp"
	"context"
	"slices"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
)

// newBind is a patch that binds an ARQ for the first time.
type newBind struct {
	patch              cyborgrpc.ARQPatch
	position           int // in the call
	request            arq.Request
	instance, provider string
}

// orderAndApplyPatch is [Manager.arqApplyPatch], except that a new guest gets equal devices in the order of their PCI
// addresses. Placement assigns providers to the equal groups of a device profile in no fixed order.
func (m *Manager) orderAndApplyPatch(ctx context.Context, a cyborgrpc.ARQApplyPatchArgs) error {
	if len(a.Patches) < 2 {
		return m.arqApplyPatch(ctx, a)
	}
	binds, err := m.readNewBinds(ctx, a)
	if err != nil {
		return err
	}
	for _, equal := range groupEqualBinds(binds) {
		ordered, err := m.orderByAddress(ctx, equal)
		if err != nil {
			return err
		}
		for i, b := range ordered {
			a.Patches[equal[i].position] = b.patch
		}
	}
	return m.arqApplyPatch(ctx, a)
}

// readNewBinds returns the patches of a call if they are all new binds, as Nova's are, and nil otherwise.
func (m *Manager) readNewBinds(ctx context.Context, a cyborgrpc.ARQApplyPatchArgs) (binds []newBind, err error) {
	filter := store.RequestFilter{Project: visibleProject(ctx)}
	for _, patch := range a.Patches {
		if !patch.Binds() {
			return nil, nil
		}
		filter.UUIDs = append(filter.UUIDs, patch.UUID)
	}
	requests, err := m.cfg.Store.Requests(ctx, filter)
	if err != nil {
		return nil, err
	}
	for position, patch := range a.Patches {
		i := slices.IndexFunc(requests, func(q arq.Request) bool { return q.UUID == patch.UUID })
		if i < 0 || requests[i].State != arq.Initial {
			return nil, nil
		}
		fields := a.ValidFields[patch.UUID]
		binds = append(binds, newBind{
			patch: patch, position: position, request: requests[i], instance: deref(fields.InstanceUUID), provider: deref(fields.DeviceRPUUID),
		})
	}
	return binds, nil
}

// groupEqualBinds collects the binds that request the same kind of device for the same instance.
func groupEqualBinds(binds []newBind) (groups [][]newBind) {
	for _, b := range binds {
		i := slices.IndexFunc(groups, func(group []newBind) bool { return b.isEqualRequest(group[0]) })
		if i < 0 {
			groups = append(groups, []newBind{b})
		} else {
			groups[i] = append(groups[i], b)
		}
	}
	return groups
}

func (b newBind) isEqualRequest(other newBind) bool {
	if b.instance != other.instance || b.request.ProfileID != other.request.ProfileID {
		return false
	}
	if b.request.GroupID == other.request.GroupID {
		return b.provider == other.provider // otherwise the profile was requested twice, as for two ports
	}
	isMissing := func(p arq.Property) bool { return !slices.Contains(other.request.Group, p) }
	return len(b.request.Group) == len(other.request.Group) && !slices.ContainsFunc(b.request.Group, isMissing)
}

func compareRowIDs(a, b newBind) int { return cmp.Compare(a.request.ID, b.request.ID) }

// orderByAddress sorts equal binds by the addresses of their providers, and makes listings return their ARQs in that order.
// It changes nothing unless all providers have PCI functions.
func (m *Manager) orderByAddress(ctx context.Context, binds []newBind) ([]newBind, error) {
	var providers []string
	for _, b := range binds {
		if !slices.Contains(providers, b.provider) {
			providers = append(providers, b.provider)
		}
	}
	if len(providers) == 1 && slices.IsSortedFunc(binds, compareRowIDs) {
		return binds, nil
	}
	addresses, err := m.cfg.Store.LowestAddresses(ctx, providers)
	if err != nil || len(addresses) < len(providers) {
		return binds, err
	}
	ordered := slices.SortedFunc(slices.Values(binds), func(a, b newBind) int {
		return cmp.Or(addresses[a.provider].Compare(addresses[b.provider]), compareRowIDs(a, b))
	})
	if slices.IsSortedFunc(ordered, compareRowIDs) {
		return ordered, nil
	}
	var uuids []string
	for _, b := range ordered {
		uuids = append(uuids, b.request.UUID)
	}
	return ordered, m.cfg.Store.OrderNewRequests(ctx, uuids)
}
