package controlplane

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/go-cyborg/cyborg/daemons/internal/fleet"
)

func newOverview() *fleet.Overview {
	provider := fleet.Provider{Class: "VGPU", Units: fleet.Units{Total: 9, Free: 4, Used: 3, Unschedulable: 2}}
	return &fleet.Overview{Hosts: []fleet.Host{{Devices: []fleet.Device{{Providers: []fleet.Provider{provider}}}}}}
}

func TestUnitsAreExportedAndSlowReadsAreSpacedOut(t *testing.T) {
	t.Parallel()

	m, registry, reads := newMetrics(), prometheus.NewRegistry(), 0
	m.register(registry)

	synctest.Test(t, func(t *testing.T) {
		for range 4 {
			if err := m.countUnitsIfDue(t.Context(), func(context.Context) (*fleet.Overview, error) {
				reads++
				time.Sleep(time.Second)
				return newOverview(), nil
			}); err != nil {
				t.Fatal(err)
			}

			time.Sleep(healthInterval)
		}
	})

	if reads != 2 {
		t.Errorf("%d reads, want 2", reads)
	}

	page := httptest.NewRecorder()
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/", nil))

	for _, want := range []string{`cyborg_schedulable_units{resource_class="VGPU"} 4`, `state="free"} 4`, `state="used"} 3`, `state="unschedulable"} 2`} {
		if !strings.Contains(page.Body.String(), want) {
			t.Errorf("no %s in:\n%s", want, page.Body)
		}
	}
}

func TestCountThatTimesOutKeepsItsPauseAndItsError(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		m := newMetrics()
		m.register(prometheus.NewRegistry())

		reads := 0
		count := func(duration time.Duration) error {
			ctx, cancel := context.WithTimeout(t.Context(), fleetTimeout)
			defer cancel()

			return m.countUnitsIfDue(ctx, func(ctx context.Context) (*fleet.Overview, error) {
				reads++
				select {
				case <-ctx.Done():
					return nil, ctx.Err()
				case <-time.After(duration):
					return newOverview(), nil
				}
			})
		}

		for due := time.Now().Add(maxUnitsPause); time.Now().Before(due); time.Sleep(healthInterval) {
			if err := count(2 * fleetTimeout); !errors.Is(err, context.DeadlineExceeded) || reads != 1 {
				t.Fatalf("during the pause: %v after %d reads, want a timeout after 1", err, reads)
			}
		}

		if err := count(time.Second); err != nil || reads != 2 || m.units.samples.Load() == nil {
			t.Errorf("after the pause: %v after %d reads, want gauges after 2", err, reads)
		}

		const lastPause = unitsPauseFactor * time.Second // the first timeout keeps it, and the second does not
		for _, step := range []struct {
			wait  time.Duration
			reads int
		}{{lastPause, 3}, {0, 4}, {lastPause, 4}, {maxUnitsPause, 5}} {
			time.Sleep(step.wait)
			if err := count(2 * fleetTimeout); !errors.Is(err, context.DeadlineExceeded) || reads != step.reads {
				t.Errorf("after a successful count: %v after %d reads, want a timeout after %d", err, reads, step.reads)
			}
			if m.units.samples.Load() == nil {
				t.Error("a timeout has removed the gauges")
			}
		}
	})
}
