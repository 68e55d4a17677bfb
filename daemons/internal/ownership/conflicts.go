package ownership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile"
)

// maxPasses limits how often the update of a host is repeated while other writers keep changing the host.
const maxPasses = 8

// UpdateConflicts reserves in Placement the units of a host that conflict with units in use. It removes such a
// reservation when the conflict has ended.
func (t *Tracker) UpdateConflicts(ctx context.Context, host string) error {
	return t.withHost(ctx, host, func(cache *hostCache) error { return t.settleHost(ctx, host, cache) })
}

// UpdateDeviceConflicts is [Tracker.UpdateConflicts] for the host of a device.
func (t *Tracker) UpdateDeviceConflicts(ctx context.Context, device string) error {
	host, err := t.cfg.Store.DeviceHost(ctx, device)
	if err != nil {
		return err
	}
	return t.UpdateConflicts(ctx, host)
}

// settleHost updates a host's reservations repeatedly until an update changes nothing. The repetition fixes a race
// between conductors: this conductor might remove a reservation that another conductor's new bind relies on.
func (t *Tracker) settleHost(ctx context.Context, host string, cache *hostCache) error {
	cache.settled = false
	for pass := 0; pass < maxPasses && !cache.settled; pass++ {
		v, err := t.readHost(ctx, host, cache)
		if err == nil {
			cache.settled, err = t.reserveConflicts(ctx, v)
		}
		if _, isGone := errors.AsType[*reconcile.NoRootError](err); isGone {
			return nil
		}
		if err != nil {
			return fmt.Errorf("reserve conflicting devices of host %s: %w", host, err)
		}
	}
	return nil
}

// reserveConflicts makes one update of each provider that has or needs an extra reservation (a withholding).
func (t *Tracker) reserveConflicts(ctx context.Context, v *hostView) (settled bool, err error) {
	units := slices.CompactFunc(slices.Clone(v.usage.Units), func(a, b store.Unit) bool { return a.Provider == b.Provider })
	units = slices.DeleteFunc(units, func(u store.Unit) bool { return v.conflicts[u.Provider]+v.usage.Withholdings[u.Provider].Units == 0 })
	settled = true
	err = forEach(ctx, units, 0, func(ctx context.Context, u store.Unit) error {
		w := v.usage.Withholdings[u.Provider]
		w.Provider, w.Device = u.Provider, u.Device
		generation, found, err := v.readGeneration(ctx, u.Provider)
		state := verification{generation, v.conflicts[u.Provider], w}
		if !found || v.verified[u.Provider] == state {
			return err
		}
		wrote, err := t.updateReservation(ctx, w, func() (int, error) {
			orphans, err := t.findOrphans(ctx, u.Provider)
			return len(orphans) + state.conflicts, err
		})
		switch {
		case errors.Is(err, errRemoved), errors.Is(err, errReportsOwn):
		case isLostRace(err), err == nil && wrote:
			settled = false
		case err != nil:
			return err
		default:
			v.verified[u.Provider] = state
		}
		return nil
	})
	return settled && err == nil, err
}

// updateConflicts updates the hosts whose stored reservations no longer match their device conflicts. It sends no
// Placement requests for the other hosts, because Placement is checked whenever a host reports.
func (s *sweep) updateConflicts(ctx context.Context) error {
	hosts, err := s.cfg.Store.TopologyHosts(ctx)
	rand.Shuffle(len(hosts), func(i, j int) { hosts[i], hosts[j] = hosts[j], hosts[i] })
	var outdated []string
	err = cmp.Or(err, forEach(ctx, hosts, 0, func(ctx context.Context, host string) error {
		usage, err := s.cfg.Store.Usage(ctx, host)
		if err != nil {
			return err
		}
		conflicts := countConflicts(usage, nothingAllocated)
		maps.Copy(s.conflicts, conflicts)
		differs := slices.ContainsFunc(usage.Units, func(u store.Unit) bool { return conflicts[u.Provider] != usage.Withholdings[u.Provider].Units })
		return s.withHost(ctx, host, func(cache *hostCache) error {
			if differs || !cache.settled {
				outdated = append(outdated, host)
			}
			return nil
		})
	}))
	return errors.Join(err, forEach(ctx, outdated, 0, s.UpdateConflicts))
}
