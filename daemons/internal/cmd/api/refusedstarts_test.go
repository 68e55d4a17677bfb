package api

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

func TestRefusedStartsAreBoundedAndLastAnHour(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		refused := newRefusedStarts()
		wantSeries := func(want int) {
			t.Helper()
			samples := make(chan prometheus.Metric, 2*maxRefusedHosts)
			refused.Collect(samples)
			if len(samples) != want {
				t.Errorf("%d series, want %d", len(samples), want)
			}
		}

		for i := range maxRefusedHosts + 1 {
			refused.add(fmt.Sprint("compute-", i))
		}

		time.Sleep(refusalMemory - time.Second)
		refused.add("compute-0")
		wantSeries(maxRefusedHosts)

		time.Sleep(time.Second)
		wantSeries(1)
	})
}
