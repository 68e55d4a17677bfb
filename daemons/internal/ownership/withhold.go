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

// findExposed finds providers on which the scheduler sees more free units than the ARQs leave. Providers with the same
// class and number of unbound units share one request.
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
		devices[provider] = w.Device
	}
	var urgent, others []string
	for provider := range devices { // random order gives every provider its turn
		if s.exposed[provider] != "" || orphans[provider] < stored[provider].Units {
			urgent = append(urgent, provider)
		} else {
			others = append(others, provider)
		}
	}
	providers := slices.Concat(urgent, others)[:min(maxProviders, len(devices))]
	return forEach(ctx, providers, 0, func(ctx context.Context, provider string) error {
		w := cmp.Or(stored[provider], store.Withholding{Provider: provider, Device: devices[provider]})
		err := s.updateReservation(ctx, w)
		if errors.Is(err, errRemoved) {
			w.Units = 0
			_, err = s.cfg.Store.SaveWithholding(ctx, w)
		}
		if err == nil || errors.Is(err, reconcile.ErrStale) || placement.IsConflict(err) {
			return nil // after a conflict, the next sweep starts again
		}
		return fmt.Errorf("update reservation of provider %s: %w", provider, err)
	})
}

// updateReservation makes a provider's reservation cover its current orphans. Reports take the extra units for an
// operator's reservation and keep them.
func (s *sweep) updateReservation(ctx context.Context, w store.Withholding) error {
	p, _, err := s.readRequired(ctx, w)
	if err != nil {
		return err
	}
	have, err := s.cfg.Placement.Reservation(ctx, w.Provider, p.Class())
	if err != nil || have.Total == 0 {
		return err
	}
	// Everything that decides the write is read after the provider's generation, so a concurrent change causes a conflict.
	units, err := s.countOrphans(ctx, w.Provider)
	if err != nil {
		return err
	}
	p, required, err := s.readRequired(ctx, w)
	if err != nil {
		return err
	}
	for _, h := range p.Handles {
		if h.Step == string(arq.StepRemove) { // a released orphan whose mdev still exists
			units++
		}
	}
	current := reconcile.Withholding{Units: w.Units, Manual: w.Manual}
	next, reserved := current.Next(units, have.Total, have.Reserved, required)
	if units+w.Units == 0 || next == current && reserved == have.Reserved {
		return nil
	}
	w.Units, w.Manual = max(w.Units, units), next.Manual
	if w.Version, err = s.cfg.Store.SaveWithholding(ctx, w); err != nil {
		return err
	}
	// Write even an unchanged value: the new generation stops the pending write of another conductor.
	if err := s.cfg.Placement.SetReserved(ctx, have, reserved); err != nil {
		return err
	}
	s.log.Info("updated the reservation for orphaned ARQs", "provider", w.Provider, "orphans", units, "reserved", reserved)
	w.Units = units
	_, err = s.cfg.Store.SaveWithholding(ctx, w)
	return err
}

var errRemoved = errors.New("the deployable was removed")

// readRequired returns w's deployable and the reservation that its state requires. It returns
// [reconcile.ErrStale] while the deployable is withdrawn or fully reserved, because reports own its inventory then.
func (s *sweep) readRequired(ctx context.Context, w store.Withholding) (_ *reconcile.Deployable, required int, err error) {
	d, _, err := s.cfg.Store.Device(ctx, w.Device)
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
		return nil, 0, reconcile.ErrStale
	}
	return p, required, nil
}

func (s *sweep) countOrphans(ctx context.Context, provider string) (n int, err error) {
	settled := s.settledBefore()
	consumers, err := s.cfg.Placement.ProviderAllocations(ctx, provider)
	if err != nil {
		return 0, err
	}
	bindings, err := s.cfg.Store.Bindings(ctx, store.BindingFilter{Provider: provider})
	for _, b := range bindings {
		if isOrphan(b, len(consumers[strings.ToLower(b.Instance)]) > 0, settled) {
			n++
			if i := s.instances[b.Instance]; i != nil {
				i.suspected = true // once its unit is reserved, findExposed no longer finds it
			}
		}
	}
	return n, err
}
