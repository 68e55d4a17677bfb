package ownership

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile/placement"
)

// project is the sweeps' record of a project whose ARQs hold devices. An ARQ that is orphaned or stored under the wrong
// project is missing from the project's usage in Placement, so one request shows whether its instances need a search.
type project struct {
	id         string
	comparedAt time.Time
	shortfall  int       // units that its ARQs hold beyond its usage
	grewAt     time.Time // when the shortfall last grew
}

func (p *project) needsCheck(i *instance) bool {
	return p != nil && p.shortfall > 0 && i.checkedAt.Before(p.grewAt)
}

// searchProjects compares some projects with their usage, and checks the instances of those with a shortfall. It takes
// small searches first, so that a large project does not delay the others.
func (s *sweep) searchProjects(ctx context.Context) error {
	if len(s.instances) <= maxRoutine {
		return nil // the routine checks cover every instance
	}
	s.trackProjects()
	s.compareProjects(ctx)
	var picked []*instance
	for _, p := range s.listSearches() {
		if len(picked) == maxSearched {
			break
		}
		picked = append(picked, s.pickInstances(maxSearched-len(picked), func(i *instance) bool {
			return p.needsCheck(i) && slices.ContainsFunc(i.bindings, func(b store.Binding) bool { return b.Project == p.id })
		})...)
	}
	return forEach(ctx, picked, s.cfg.Interval/pacesPerInterval, s.checkInstance)
}

// trackProjects adds new projects and forgets those that hold no device.
func (t *Tracker) trackProjects() {
	current := make(map[string]*project, len(t.projects))
	for _, i := range t.instances {
		for _, b := range i.bindings {
			if b.Class != "" && b.Project != "" && current[b.Project] == nil {
				current[b.Project] = cmp.Or(t.projects[b.Project], &project{id: b.Project})
			}
		}
	}
	t.projects = current
}

// listSearches returns the projects with a shortfall and unchecked instances, those with the fewest first.
func (t *Tracker) listSearches() []*project {
	pending := map[*project]int{}
	for _, i := range t.instances {
		for _, b := range i.bindings {
			if p := t.projects[b.Project]; p.needsCheck(i) {
				pending[p]++
			}
		}
	}
	return slices.SortedFunc(maps.Keys(pending), func(a, b *project) int { return pending[a] - pending[b] })
}

// compareProjects updates the shortfall of projects in turn. The project being searched goes first, so that the search
// ends with the shortfall. A failure is only logged, because the routine checks find the same faults later.
func (s *sweep) compareProjects(ctx context.Context) {
	if searches := s.listSearches(); len(searches) > 0 {
		searches[0].comparedAt = time.Time{}
	}
	due := slices.SortedFunc(maps.Values(s.projects), func(a, b *project) int {
		return cmp.Or(a.comparedAt.Compare(b.comparedAt), b.shortfall-a.shortfall)
	})
	err := forEach(ctx, due[:min(maxProjects, len(due))], s.cfg.Interval/pacesPerInterval, s.compareProject)
	if err != nil && !s.usageFailing && ctx.Err() == nil {
		s.log.Warn("cannot read project usage; orphaned ARQs and wrong projects are found more slowly", "error", err)
	}
	s.usageFailing = err != nil
}

func (s *sweep) compareProject(ctx context.Context, p *project) error {
	p.comparedAt = time.Now()
	settled := s.settledBefore()
	usage, err := s.cfg.Placement.ProjectUsage(ctx, p.id)
	if err != nil {
		return err
	}
	// As in checkInstance, the ARQs are read last so that an ordinary delete causes no shortfall.
	bindings, err := s.cfg.Store.Bindings(ctx, store.BindingFilter{Project: p.id})
	if err != nil {
		return err
	}
	shortfall := countShortfall(bindings, usage, settled)
	if shortfall > p.shortfall {
		p.grewAt = p.comparedAt
	}
	p.shortfall = shortfall
	return nil
}

// countShortfall returns the number of settled bindings that the usage does not cover.
func countShortfall(bindings []store.Binding, usage placement.Resources, settled time.Time) (n int) {
	held := map[string]int{}
	for _, b := range bindings {
		if b.Class != "" && b.IsOlderThan(settled) {
			held[b.Class]++
		}
	}
	for class, units := range held {
		n += max(0, units-usage[class])
	}
	return n
}
