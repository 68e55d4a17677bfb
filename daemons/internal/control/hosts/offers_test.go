package hosts

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile"
)

// fakeLister lists providers under one root.
type fakeLister struct {
	providers int
	duration  time.Duration
	err       error
	requests  atomic.Int64
}

func (l *fakeLister) TreesWithCapacity(ctx context.Context, _ string, _ int) ([]reconcile.Tree, error) {
	l.requests.Add(1)

	select {
	case <-time.After(l.duration):
		return []reconcile.Tree{{Root: "root", Providers: make([]reconcile.Provider, l.providers)}}, l.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// newTestOffers returns listings with a period of one minute, which a longer [Config.Period] does not extend.
func newTestOffers(lister *fakeLister) *sharedOffers {
	return newSharedOffers(lister, time.Hour, slog.New(slog.DiscardHandler))
}

func listTestResources(n int) (resources []store.Resource) {
	for i := range n {
		resources = append(resources, store.Resource{Class: "CUSTOM_A", Amount: i + 1})
	}
	return resources
}

// checkInEvenly is checkInFleet for hosts that have the same resources.
func checkInEvenly(ctx context.Context, s *sharedOffers, resources []store.Resource, hosts, periods int) (served int) {
	return checkInFleet(ctx, s, slices.Repeat([][]store.Resource{resources}, hosts), periods)
}

// checkInFleet takes the resources of each host, and returns the number of check-ins that had listings.
func checkInFleet(ctx context.Context, s *sharedOffers, hosts [][]store.Resource, periods int) (served int) {
	for _, resources := range slices.Repeat(hosts, periods) {
		s.renew(ctx, resources)
		if s.snapshot(resources) != nil {
			served++
		}
		time.Sleep(s.period / time.Duration(len(hosts)))
	}

	return served
}

func TestListingsAreReadOnlyIfTheyCostLessThanTheTrees(t *testing.T) {
	for name, test := range map[string]struct {
		hosts, resources, offered int
		requests                  int64 // in a period
	}{
		"one host":                    {hosts: 1, resources: 1, offered: 8},
		"five hosts":                  {hosts: 5, resources: 1, offered: 5},
		"eight hosts":                 {hosts: 8, resources: 1, offered: 8, requests: 4},
		"ten hosts with two classes":  {hosts: 10, resources: 2, offered: 10},
		"many hosts with two classes": {hosts: 1000, resources: 2, offered: 1000, requests: 8},
		"10,000 full hosts":           {hosts: 10000, resources: 1, offered: 8000, requests: 4},
		"empty hosts with 8 cards":    {hosts: 1000, resources: 1, offered: 8000, requests: 4},
		"empty hosts with 64 VFs":     {hosts: 100, resources: 1, offered: 6400},
		"hosts without devices":       {hosts: 100},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lister := &fakeLister{providers: test.offered}
				s, resources := newTestOffers(lister), listTestResources(test.resources)
				checkInEvenly(t.Context(), s, resources, test.hosts, 2)
				lister.requests.Store(0)
				served := checkInEvenly(t.Context(), s, resources, test.hosts, 1)

				wantServed := 0
				if test.requests > 0 {
					wantServed = test.hosts
				}

				if requests := lister.requests.Load(); requests != test.requests || served != wantServed {
					t.Errorf("%d listings serve %d check-ins, want %d and %d", requests, served, test.requests, wantServed)
				}
			})
		})
	}
}

// A listing of the common class saves nothing for a host whose other class has none.
func TestHostsWithARareClassDoNotPayForAListing(t *testing.T) {
	common := store.Resource{Class: "CUSTOM_A", Amount: 1}
	for name, test := range map[string]struct {
		plain, mixed int // hosts with only the common class, and hosts that also have a class of their own
		requests     int64
		served       int
	}{
		"four plain hosts of ten":  {plain: 4, mixed: 6},
		"eight plain hosts of ten": {plain: 8, mixed: 2, requests: 4, served: 8},
		"one plain host of many":   {plain: 1, mixed: 99},
		"many plain hosts":         {plain: 990, mixed: 10, requests: 4, served: 990},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lister := &fakeLister{providers: 10}
				s := newTestOffers(lister)

				hosts := slices.Repeat([][]store.Resource{{common}}, test.plain)
				for i := range test.mixed {
					hosts = append(hosts, []store.Resource{common, {Class: fmt.Sprint("CUSTOM_RARE_", i), Amount: 1}})
				}

				checkInFleet(t.Context(), s, hosts, 2)
				lister.requests.Store(0)
				served := checkInFleet(t.Context(), s, hosts, 1)
				if requests := lister.requests.Load(); requests > test.requests || served != test.served {
					t.Errorf("%d listings serve %d check-ins, want at most %d for %d", requests, served, test.requests, test.served)
				}
			})
		})
	}
}

func TestListingThatWasTooLongIsTriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lister := &fakeLister{providers: 6400}
		s, resources := newTestOffers(lister), listTestResources(1)
		checkInEvenly(t.Context(), s, resources, 100, 1)
		lister.providers = 100 // the cloud has filled up
		checkInEvenly(t.Context(), s, resources, 100, sizeMemory)
		if served := checkInEvenly(t.Context(), s, resources, 100, 1); served != 100 {
			t.Errorf("listings serve %d of 100 check-ins", served)
		}
	})
}

func TestListingExpiresHalfAPeriodAfterItsReadingBegan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, resources := newTestOffers(&fakeLister{duration: 10 * time.Second}), listTestResources(1)
		for s.snapshot(resources) == nil {
			s.renew(t.Context(), resources)
		}

		time.Sleep(19 * time.Second)
		if s.snapshot(resources) == nil {
			t.Error("the listing has expired after 29 s")
		}

		time.Sleep(time.Second)
		if s.snapshot(resources) != nil {
			t.Error("the listing is valid after 30 s")
		}
	})
}

func TestFailedReadingEndsTheListingForAPeriod(t *testing.T) {
	for name, fail := range map[string]func(*fakeLister){
		"error":     func(l *fakeLister) { l.err = errors.New("injected failure") },
		"no answer": func(l *fakeLister) { l.duration = time.Hour },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lister := &fakeLister{}
				s, resources := newTestOffers(lister), listTestResources(1)
				checkInEvenly(t.Context(), s, resources, 60, 1)
				fail(lister)

				for lister.requests.Store(0); lister.requests.Load() == 0; {
					time.Sleep(time.Second)
					s.renew(t.Context(), resources)
				}

				lister.err, lister.duration = nil, 0
				if served := checkInEvenly(t.Context(), s, resources, 60, 1); served != 0 {
					t.Errorf("listings serve %d check-ins in the period after a failure", served)
				}
				if served := checkInEvenly(t.Context(), s, resources, 60, 1); served != 60 {
					t.Errorf("listings serve %d of 60 check-ins in the following period", served)
				}
			})
		})
	}
}

// Placement finishes a listing that the conductor has given up, so one that is too long must not be repeated in each period.
func TestRepeatedFailuresLengthenThePause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lister := &fakeLister{duration: time.Hour}
		s, resources := newTestOffers(lister), listTestResources(1)
		checkInEvenly(t.Context(), s, resources, 60, 5*sizeMemory)
		if requests := lister.requests.Load(); requests != 10 {
			t.Errorf("five hours have %d listings, want 10", requests)
		}
		lister.duration = 0
		checkInEvenly(t.Context(), s, resources, 60, sizeMemory)
		if s.snapshot(resources) == nil {
			t.Fatal("there is no listing an hour after the last failure")
		}

		lister.err = errors.New("injected failure")
		checkInEvenly(t.Context(), s, resources, 60, 1)
		lister.err = nil
		checkInEvenly(t.Context(), s, resources, 60, 1)
		if s.snapshot(resources) == nil {
			t.Error("a success has not reset the pause")
		}
	})
}

func TestOnlyOneCheckInWaitsForASlowReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lister := &fakeLister{}
		s, resources := newTestOffers(lister), listTestResources(1)
		for s.snapshot(resources) == nil {
			s.renew(t.Context(), resources)
		}

		time.Sleep(15 * time.Second)
		lister.duration = 10 * time.Second

		var served atomic.Int64
		var checkIns sync.WaitGroup
		for range 1000 {
			checkIns.Go(func() {
				s.renew(t.Context(), resources)
				if s.snapshot(resources) != nil {
					served.Add(1)
				}
			})
		}

		synctest.Wait()
		if served.Load() != 999 || lister.requests.Load() != 2 {
			t.Errorf("%d check-ins are served during reading %d, want 999 during the second", served.Load(), lister.requests.Load())
		}

		checkIns.Wait()
	})
}

func TestReadingAppliesUntilTheDatabaseShowsAChange(t *testing.T) {
	reading := treeReading{rows: "rows", receipt: "first", tree: "tree"}
	for name, test := range map[string]struct {
		stored  store.CheckInState
		applies bool
	}{
		"no change":                    {store.CheckInState{Digest: "rows", Receipt: "first"}, true},
		"changed rows":                 {store.CheckInState{Digest: "other", Receipt: "first", ReportedTree: "tree"}, false},
		"report with the same tree":    {store.CheckInState{Digest: "rows", Receipt: "second", ReportedTree: "tree"}, true},
		"report with another tree":     {store.CheckInState{Digest: "rows", Receipt: "second", ReportedTree: "other"}, false},
		"report to an older conductor": {store.CheckInState{Digest: "rows", Receipt: "second"}, false},
		"report that left work":        {store.CheckInState{Digest: "rows"}, false},
	} {
		if got := reading.appliesTo(test.stored); got != test.applies {
			t.Errorf("%s: the reading applies: %t, want %t", name, got, test.applies)
		}
	}
}
