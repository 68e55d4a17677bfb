package hosts_test

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

func TestCompletePeriodsStaySpreadAfterAFleetWideEvent(t *testing.T) {
	const fleetSize, mostPerPeriod = 12, 4
	for name, event := range map[string]func(*testcloud.Cloud, []*testcloud.Host){
		"outage of Placement": func(c *testcloud.Cloud, _ []*testcloud.Host) {
			c.PlacementAPI.SetFault(testcloud.OnPath("", http.StatusServiceUnavailable))
			c.Pass(agent.DefaultInterval)
			c.PlacementAPI.SetFault(nil)
		},
		"outage of the database": func(c *testcloud.Cloud, _ []*testcloud.Host) {
			c.Conductor.SetDatabaseFault(func(store.Point) error { return errors.New("injected failure") })
			c.Pass(agent.DefaultInterval)
			c.Conductor.SetDatabaseFault(nil)
		},
		"outage of the conductor": func(c *testcloud.Cloud, _ []*testcloud.Host) {
			c.Conductor.Stop()
			c.Pass(3 * agent.DefaultInterval)
			c.Conductor.Restart()
		},
		"restart of the agents": func(_ *testcloud.Cloud, hosts []*testcloud.Host) {
			for _, h := range hosts {
				h.StartAgent()
			}
		},
		"change of all digests": func(c *testcloud.Cloud, _ []*testcloud.Host) {
			c.Exec("UPDATE devices SET vendor_board_info = 'restored'")
		},
	} {
		t.Run(name, func(t *testing.T) {
			testcloud.Run(t, withoutJobs(), func(c *testcloud.Cloud) {
				var hosts []*testcloud.Host
				for i := range fleetSize {
					hosts = append(hosts, c.AddHost(fmt.Sprint("compute-", i), gpuHardware()))
				}
				c.Pass(agent.DefaultInterval + 30*time.Second)
				event(c, hosts)
				c.Pass(3 * agent.DefaultInterval)

				var perPeriod []int
				atStart := countReports(hosts)
				for range 10 {
					before := countReports(hosts)
					c.Pass(agent.DefaultInterval)
					perPeriod = append(perPeriod, countReports(hosts)-before)
				}
				if countReports(hosts)-atStart != fleetSize || slices.Max(perPeriod) > mostPerPeriod {
					c.Errorf("the reports per period are %v, want %d in all and at most %d at once", perPeriod, fleetSize, mostPerPeriod)
				}
			})
		})
	}
}

func countReports(hosts []*testcloud.Host) (n int) {
	for _, h := range hosts {
		for _, p := range h.Periods() {
			n += p.Reports
		}
	}
	return n
}

// Tests that expect a report after a change would prove nothing if the turn of their host came in these periods.
func TestQuietHostStaysQuietWithoutAChange(t *testing.T) {
	withQuietHost(t, func(c *testcloud.Cloud, h *testcloud.Host) {
		for i := range 5 {
			if p := h.AwaitPeriod(); !p.IsQuiet() {
				c.Errorf("period %d is %+v", i+1, p)
			}
		}
	})
}
