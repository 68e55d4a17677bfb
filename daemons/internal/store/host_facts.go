package store

import (
	"context"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/hardware"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
)

// ReadTopology returns the stored PCI topology of a host.
func (s *Store) ReadTopology(ctx context.Context, host string) (pci.Topology, error) {
	return readFact(ctx, s, func(t *tx) (pci.Topology, error) {
		topology, _, err := t.readTopology(ctx, host)
		return topology, err
	})
}

// ReadCensusResult returns the outcome of a host's last census.
func (s *Store) ReadCensusResult(ctx context.Context, host string) (hardware.CensusResult, error) {
	return readFact(ctx, s, func(t *tx) (hardware.CensusResult, error) { return t.readCensusResult(ctx, host) })
}

// ReadHandleStatus returns the holders of a host's attach handles, and the reasons why they are not free.
func (s *Store) ReadHandleStatus(ctx context.Context, host string) ([]cyborg.HandleStatus, error) {
	return readFact(ctx, s, func(t *tx) ([]cyborg.HandleStatus, error) { return t.readHandleStatus(ctx, host) })
}

// EnforcesCleanup reports whether a host's devices of any type can be withheld until their cleanup. That needs no extension
// table, so it holds whenever the database answers.
func (s *Store) EnforcesCleanup(ctx context.Context, _ string) (bool, error) {
	return readFact(ctx, s, func(*tx) (bool, error) { return true, nil })
}

// KeepsSetsTogether reports whether the members of a host's sets are bound together. That needs the extension tables, because
// a bind of a set locks the host's topology.
func (s *Store) KeepsSetsTogether(ctx context.Context, _ string) (bool, error) {
	return readFact(ctx, s, func(t *tx) (bool, error) { return t.hasExtensions(ctx) })
}

// readFact reads a host fact in one transaction.
func readFact[T any](ctx context.Context, s *Store, read func(*tx) (T, error)) (fact T, err error) {
	err = s.read(ctx, "HostFact", func(t *tx) error {
		fact, err = read(t)
		return err
	})

	return fact, err
}

func (t *tx) readHandleStatus(ctx context.Context, host string) ([]cyborg.HandleStatus, error) {
	rows, err := t.readFleet(ctx, FleetQuery{Host: host})
	if err != nil {
		return nil, err
	}

	f := &rows.OnlyHost().HostFacts
	usage := reconcile.NewUsage(f)
	statuses := []cyborg.HandleStatus{}
	for _, c := range reconcile.Assess(f) {
		var codes []string
		for _, cause := range c.Causes {
			codes = append(codes, string(cause.Code))
		}

		codes = slices.Compact(codes)
		for _, h := range c.Deployable.Handles {
			isHeld := h.Held() || (c.Device.NeedsCleanup() && c.Device.Held())
			status := cyborg.HandleStatus{
				Handle:   h.UUID,
				Held:     isHeld,
				Withheld: c.Withholding.Units > 0,
				Free:     new(c.Free),
			}

			status.Causes = strings.Join(codes, ",")
			if holders := f.Holders[h.ID]; len(holders) > 0 {
				status.Instance = holders[0].Instance
				status.ARQ = holders[0].ARQ
			}

			if use, ok := arq.UseOf(h.Type, h.Info, ""); ok {
				status.Address = use.Address.String()
			}

			if blocker := usage.FindBlocker(h.ID, status.Instance); blocker != nil {
				status.Conflict = blocker.String()
			}

			statuses = append(statuses, status)
		}
	}

	return statuses, nil
}
