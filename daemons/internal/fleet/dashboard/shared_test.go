package dashboard

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/fleet"
)

const readingTime = time.Second

// slowFleet is a database whose reading takes readingTime and shows the number of free units at its start.
type slowFleet struct {
	free, begun, running atomic.Int64
}

func (f *slowFleet) read(ctx context.Context) (*fleet.Overview, error) {
	f.begun.Add(1)
	defer f.running.Add(-1)

	if f.running.Add(1) > 1 {
		return nil, errors.New("readings overlap")
	}

	o := &fleet.Overview{Units: fleet.Units{Free: int(f.free.Load())}, Missing: make([]fleet.Gap, 0, 8)}
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(readingTime):
		return o, nil
	}
}

func checkFreeUnits(t *testing.T, s *sharedOverview, want int) {
	t.Helper()
	if o, err := s.get(t.Context()); err != nil || o.Units.Free != want {
		t.Errorf("got %+v, %v, want %d free units", o, err, want)
	}
}

func TestViewersThatArriveTogetherShareOneReadingButNotTheirGaps(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		var db slowFleet
		s := newSharedOverview(db.read)
		var viewers sync.WaitGroup

		for i := range 8 {
			viewers.Go(func() {
				o, err := s.get(t.Context())
				if err != nil {
					t.Error(err)
					return
				}

				gap := fleet.Gap{Source: strings.Repeat("x", i)}
				o.Missing = append(o.Missing, gap)
				time.Sleep(time.Second)
				if len(o.Missing) != 1 || o.Missing[0] != gap {
					t.Errorf("viewer %d has the gaps %v", i, o.Missing)
				}
			})

			time.Sleep(time.Millisecond)
		}

		viewers.Wait()
		if n := db.begun.Load(); n != 1 {
			t.Errorf("%d readings, want 1", n)
		}
	})
}

func TestViewerNeverGetsAReadingThatBeganBeforeItsRequest(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		var db slowFleet
		s := newSharedOverview(db.read)
		var viewers sync.WaitGroup
		viewers.Go(func() { checkFreeUnits(t, s, 0) })
		time.Sleep(readingTime / 10)
		db.free.Store(1)

		for range 7 {
			viewers.Go(func() { checkFreeUnits(t, s, 1) })
			time.Sleep(readingTime / 10)
		}

		viewers.Wait()
		if n := db.begun.Load(); n != 2 {
			t.Errorf("%d readings, want 2", n)
		}

		db.free.Store(2)
		checkFreeUnits(t, s, 2)
	})
}

func TestViewerThatLeavesDoesNotFailTheOthers(t *testing.T) {
	t.Parallel()

	for _, patience := range []time.Duration{gatherDelay / 2, readingTime / 2} {
		synctest.Test(t, func(t *testing.T) {
			var db slowFleet
			s := newSharedOverview(db.read)
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()

			var first sync.WaitGroup
			first.Go(func() {
				start := time.Now()
				if _, err := s.get(ctx); !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != patience {
					t.Errorf("the first viewer got %v after %s", err, time.Since(start))
				}
			})

			synctest.Wait()
			checkFreeUnits(t, s, 0)
			first.Wait()
			if n := db.begun.Load(); n != 1 {
				t.Errorf("%d readings, want 1", n)
			}
		})
	}
}

func TestReadingEndsWithItsLastViewer(t *testing.T) {
	t.Parallel()

	for _, patience := range []time.Duration{0, gatherDelay / 2, readingTime / 2} {
		synctest.Test(t, func(t *testing.T) {
			var db slowFleet
			s := newSharedOverview(db.read)
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()

			start := time.Now()
			if _, err := s.get(ctx); err == nil || time.Since(start) != patience || db.running.Load() != 0 {
				t.Errorf("got %v after %s, with %d readings running", err, time.Since(start), db.running.Load())
			}

			checkFreeUnits(t, s, 0)
		})
	}
}

func TestFailedReadingIsReportedAndNotKept(t *testing.T) {
	t.Parallel()

	for text, fail := range map[string]func() error{
		"outage": func() error { return errors.New("outage") },
		"bug":    func() error { panic("bug") },
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newSharedOverview(func(context.Context) (*fleet.Overview, error) { return nil, fail() })
			if _, err := s.get(t.Context()); err == nil || !strings.Contains(err.Error(), text) {
				t.Errorf("got %v, want %q", err, text)
			}
			s.read = new(slowFleet).read
			checkFreeUnits(t, s, 0)
		})
	}
}
