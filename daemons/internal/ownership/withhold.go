package ownership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/reconcile/placement"
)

// probe is a query for the providers that can allocate an amount of a resource class.
type probe struct {
	class  string
	amount int
}

// findExposed finds the providers for which Placement shows more free units than are actually unbound. Providers with
// the same resource class and number of unbound units are checked with one request.
func (s *sweep) findExposed(ctx context.Context) error {
	byProvider := map[string][]store.Binding{}
	for _, i := range s.instances {
		for _, b := range i.bindings {
			if b.Class != "" {
				byProvider[b.Provider] = append(byProvider[b.Provider], b)
			}
		}
	}
	devices := map[probe]map[string]string{} // device UUID by provider
	for provider, bound := range byProvider {
		p := probe{bound[0].Class, max(0, bound[0].Units-len(bound)) + 1}
		if devices[p] == nil {
			devices[p] = map[string]string{}
		}
		devices[p][provider] = bound[0].Device
	}
	probes := slices.SortedFunc(maps.Keys(devices), func(a, b probe) int { return cmp.Or(a.amount-b.amount, cmp.Compare(a.class, b.class)) })
	if len(probes) > maxProbes {
		s.nextProbe %= len(probes)
		probes = slices.Concat(probes[s.nextProbe:], probes)[:maxProbes]
		s.nextProbe += maxProbes
	}
	return forEach(ctx, probes, s.cfg.Interval/pacesPerInterval, func(ctx context.Context, p probe) error {
		providers, err := s.cfg.Placement.ProvidersWithCapacity(ctx, p.class, p.amount)
		for _, provider := range providers {
			if device := devices[p][provider]; device != "" {
				s.exposed[provider] = device
			}
		}
		return err
	})
}

// updateReservations reserves the units of orphans, and lifts the reservations of former orphans.
func (s *sweep) updateReservations(ctx context.Context) error {
	stored, err := s.cfg.Store.Withholdings(ctx)
	if err != nil {
		return err
	}
	devices, orphans := maps.Clone(s.exposed), map[string]int{}
	for _, b := range s.knownOrphans() {
		devices[b.Provider] = b.Device
		orphans[b.Provider]++
	}
	for provider, w := range stored {
		if w.Units != s.conflicts[provider] { // otherwise updateConflicts covers it
			devices[provider] = w.Device
		}
	}
	var urgent, others []string
	for provider := range devices { // random order gives every provider its turn
		if s.exposed[provider] != "" || orphans[provider]+s.conflicts[provider] < stored[provider].Units {
			urgent = append(urgent, provider)
		} else {
			others = append(others, provider)
		}
	}
	providers := slices.Concat(urgent, others)[:min(maxProviders, len(devices))]
	return forEach(ctx, providers, 0, func(ctx context.Context, provider string) error {
		w := cmp.Or(stored[provider], store.Withholding{Provider: provider, Device: devices[provider]})
		err := s.updateProvider(ctx, w)
		if errors.Is(err, errRemoved) {
			w.Units = 0
			_, err = s.cfg.Store.SaveWithholding(ctx, w)
		}
		if err == nil || isLostRace(err) || errors.Is(err, errReportsOwn) {
			return nil // after a conflict, the next sweep starts again
		}
		return fmt.Errorf("update reservation of provider %s: %w", provider, err)
	})
}

func isLostRace(err error) bool {
	return errors.Is(err, reconcile.ErrStale) || placement.IsConflict(err)
}

// updateProvider makes a provider's reservation cover its current orphans and conflicts.
func (s *sweep) updateProvider(ctx context.Context, w store.Withholding) error {
	host, err := s.cfg.Store.DeviceHost(ctx, w.Device)
	if err != nil {
		return err
	}
	return s.withHost(ctx, host, func(cache *hostCache) error {
		wrote, err := s.updateReservation(ctx, w, func() (int, error) {
			v, err := s.readHost(ctx, host, cache)
			if err != nil {
				return 0, err
			}
			orphans, err := s.findOrphans(ctx, w.Provider)
			for _, b := range orphans {
				if i := s.instances[b.Instance]; i != nil {
					i.suspected = true // remember the instance, because findExposed cannot detect an orphan whose unit is reserved
				}
			}
			return len(orphans) + v.conflicts[w.Provider], err
		})
		if wrote {
			err = cmp.Or(s.settleHost(ctx, host, cache), err)
		}
		return err
	})
}

// updateReservation reserves extra units of a provider. The function "count" returns their number. Agent reports
// preserve the extra reservation, because it looks like an operator's.
func (t *Tracker) updateReservation(ctx context.Context, w store.Withholding, count func() (int, error)) (wrote bool, err error) {
	p, _, err := t.readRequired(ctx, w)
	if err != nil {
		return false, err
	}
	have, err := t.cfg.Placement.Reservation(ctx, w.Provider, p.Class())
	if err != nil || have.Total == 0 {
		return false, err
	}
	// Read the provider's generation first and all other inputs afterwards. A concurrent change then makes the write
	// fail with a conflict.
	units, err := count()
	if err != nil {
		return false, err
	}
	p, required, err := t.readRequired(ctx, w)
	if err != nil {
		return false, err
	}
	for _, h := range p.Handles {
		if h.Step == string(arq.StepRemove) { // a released orphan whose mdev still exists
			units++
		}
	}
	current := reconcile.Withholding{Units: w.Units, Manual: w.Manual}
	next, reserved := current.Next(units, have.Total, have.Reserved, required)
	if units+w.Units == 0 || next == current && reserved == have.Reserved {
		return false, nil
	}
	w.Units, w.Manual = max(w.Units, units), next.Manual
	if w.Version, err = t.cfg.Store.SaveWithholding(ctx, w); err != nil {
		return false, err
	}
	// Write the value even if it is unchanged. The write advances the provider's generation, which makes another
	// conductor's pending write fail.
	if err := t.cfg.Placement.SetReserved(ctx, have, reserved); err != nil {
		return false, err
	}
	t.log.Info("updated the reservation for orphaned ARQs and conflicts", "provider", w.Provider, "units", units, "reserved", reserved)
	w.Units = units
	_, err = t.cfg.Store.SaveWithholding(ctx, w)
	return true, err
}

var (
	errRemoved    = errors.New("the deployable was removed")
	errReportsOwn = errors.New("reports own the inventory")
)

// readRequired returns w's deployable and the reservation that its state requires. It returns errReportsOwn if the
// deployable is withdrawn or fully reserved, because its inventory is then managed by the agent's reports.
func (t *Tracker) readRequired(ctx context.Context, w store.Withholding) (_ *reconcile.Deployable, required int, err error) {
	d, _, err := t.cfg.Store.Device(ctx, w.Device)
	if _, missing := errors.AsType[*arq.NotFoundError](err); err != nil && !missing {
		return nil, 0, err
	}
	at := slices.IndexFunc(d.Deployables, func(p reconcile.Deployable) bool {
		return cmp.Or(p.Offer, reconcile.ProviderUUID(p.Name)) == w.Provider
	})
	if at < 0 {
		return nil, 0, errRemoved
	}
	p := &d.Deployables[at]
	total, required := reconcile.DesiredReserved(&d, p, true, max(0, len(p.Handles)-p.NumAccelerators))
	if p.Offer == "" || required == total {
		return nil, 0, errReportsOwn
	}
	return p, required, nil
}

func (t *Tracker) findOrphans(ctx context.Context, provider string) ([]store.Binding, error) {
	settled := t.settledBefore()
	consumers, err := t.cfg.Placement.ProviderAllocations(ctx, provider)
	if err != nil {
		return nil, err
	}
	bindings, err := t.cfg.Store.Bindings(ctx, store.BindingFilter{Provider: provider})
	return slices.DeleteFunc(bindings, func(b store.Binding) bool {
		return !isOrphan(b, len(consumers[strings.ToLower(b.Instance)]) > 0, settled)
	}), err
}
