package instances_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/store/simclock"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

func TestMain(m *testing.M) {
	simclock.Use()
	m.Run()
}

const sweepJob = "check-instances"

var noJobs = testcloud.ProcessOptions{Periodic: []string{}}

// cloud has one host, which reports only when the test says so.
type cloud struct {
	*testcloud.Cloud
	host *testcloud.Host
}

func run(t *testing.T, o testcloud.Options, test func(cloud)) {
	o.Conductor, o.API, o.Config = noJobs, noJobs, "[conductor]\nagent_report_period = 3600\n"+o.Config
	testcloud.Run(t, o, func(c *testcloud.Cloud) { test(cloud{c, c.NewHost("cn1", testcloud.Hardware{})}) })
}

func (c cloud) report(devices, units int) {
	c.Helper()
	c.Must(c.host.Report(slices.Repeat([]testcloud.Card{{Units: units}}, devices)...))
}

// bindOrphan binds an ARQ to the first device, for a new server that has no allocation and is unknown to Nova.
func (c cloud) bindOrphan() *testcloud.Server {
	s := c.NewServer()
	s.StoreBinding(c.host.Card(0), testcloud.Project, arq.PinNone)
	return s
}

// start makes Nova and Placement show a server as running with a unit of the first device.
func (c cloud) start(s *testcloud.Server) *testcloud.Server {
	c.Must(s.Allocate(c.host.Card(0)))
	s.RunOn(c.host)
	return s
}

// sweep runs a sweep at each of the next n full minutes.
func (c cloud) sweep(n int) (err error) {
	for range n {
		c.Pass(time.Until(time.Now().Truncate(time.Minute).Add(time.Minute)))
		err = errors.Join(err, c.Conductor.RunJob(sweepJob))
	}
	return err
}

func (c cloud) countOrphans() int { return int(c.Conductor.Metric("cyborg_arq_orphaned")) }

func (c cloud) countRequests() int { return c.PlacementAPI.Requests() + c.NovaAPI.Requests() }

func (c cloud) wantARQs(want int) {
	c.Helper()
	if all, err := c.Store.ResolvedARQs(c.Context(), store.ResolvedARQFilter{}); err != nil || len(all) != want {
		c.Fatalf("%d ARQs, %v; want %d", len(all), err, want)
	}
}

func (c cloud) wantReserved(device, want int) {
	c.Helper()
	if got := c.host.Card(device).Units(); got.Total == 0 || got.Reserved != want {
		c.Fatalf("device %d has %+v, want %d reserved", device, got, want)
	}
}

func (c cloud) wantLogged(text string, want int) {
	c.Helper()
	if got := c.Log.Count(text); got != want {
		c.Errorf("%q was logged %d times, want %d", text, got, want)
	}
}
