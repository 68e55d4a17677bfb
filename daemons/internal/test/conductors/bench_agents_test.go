//go:build integration

package conductors_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/inventory"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/test/peerstack"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
	"github.com/go-cyborg/cyborg/internal/benchreport"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/reconcile/placement/memory"
)

const devicesPerAgent = 8

// TestAgentsBench prints, for docs/benchmarks.md, how conductors cope with many simultaneous reports.
func TestAgentsBench(t *testing.T) {
	requireBench(t)
	hosts := nameHosts(1000)
	fmt.Printf(`## %s agents reporting at once

Simulated agents share one RabbitMQ client, and each reports %d devices at the same moment. The conductors are separate
processes with default settings and one MariaDB database. Placement is the in-memory one, served over HTTP; a real one would
dominate the first reports. Each time is one measurement, until all reports are answered and all devices are schedulable.
All processes share the machine's CPUs, so a second conductor adds no capacity here.
`, benchreport.Count(len(hosts)), devicesPerAgent)
	fmt.Println(benchreport.Header("conductors", "first reports", "unchanged reports", "peak resident memory of each conductor"))
	bus := peerstack.Vhost(t)
	for _, conductors := range []int{1, 2} {
		t.Run(fmt.Sprint(conductors), func(t *testing.T) { measureAgents(t, bus, hosts, conductors) })
	}
}

func nameHosts(n int) []string {
	if benchreport.IsShort() {
		n /= 20
	}
	hosts := make([]string, n)
	for i := range hosts {
		hosts[i] = fmt.Sprintf("compute-%05d", i)
	}
	return hosts
}

// TestGrowthBench prints, for docs/benchmarks.md, how a round of unchanged reports grows with the number of agents. The
// clouds run one after the other, so that the periodic jobs of the large one do not slow down the small one.
func TestGrowthBench(t *testing.T) {
	requireBench(t)
	const rounds, maxRatio = 3, 11
	fmt.Printf(`## Reports by number of agents

All agents send an unchanged report of %d devices to one conductor at the same moment, with MariaDB and the in-memory Placement.
Figures are medians of %d rounds, after one round of warm-up.
`, devicesPerAgent, rounds)
	fmt.Println(benchreport.Header("agents", "unchanged reports"))
	hosts := [2][]string{nameHosts(1000), nameHosts(10000)}
	var medians [2]float64
	for i, names := range hosts {
		if !t.Run(fmt.Sprint(len(names)), func(t *testing.T) { medians[i] = measureUnchanged(t, names, rounds) }) {
			return
		}
		fmt.Println(benchreport.Row(benchreport.Count(len(names)), benchreport.Format(medians[i], "s")))
	}
	name := fmt.Sprintf("a round of unchanged reports, %s ÷ %s agents", benchreport.Count(len(hosts[1])), benchreport.Count(len(hosts[0])))
	fmt.Println(benchreport.AtMost(name, medians[1]/medians[0], maxRatio))
}

// measureUnchanged returns the median seconds of a round of unchanged reports in a new cloud.
func measureUnchanged(t *testing.T, hosts []string, rounds int) float64 {
	bus, placement := peerstack.Vhost(t), newBenchPlacement(t, hosts)
	url, db := newBenchDatabase(t)
	storeHosts(t, url, placement, hosts)
	startBenchConductors(t, bus, url, placement, 1)
	api := newConductorClient(t, bus)
	reportAtOnce(t, api, db, hosts) // a new conductor reads more from Placement
	seconds := make([]float64, rounds)
	for i := range seconds {
		seconds[i] = reportAtOnce(t, api, db, hosts)
	}
	return benchreport.Median(seconds)
}

// storeHosts applies the first reports in this process, which is several times as fast.
func storeHosts(t *testing.T, url string, placement *memory.Handler, hosts []string) {
	db, err := store.Open(t.Context(), store.Config{URL: url})
	testutil.Must(t, err)
	defer db.Close()
	runner := &reconcile.Runner{Store: db, Placement: placement.Placement}
	var reports errgroup.Group
	reports.SetLimit(8)
	for _, host := range hosts {
		reports.Go(func() error {
			var want []reconcile.Device
			for _, object := range speedDevices(host, devicesPerAgent) {
				device, err := inventory.Reported(object)
				if err != nil {
					return err
				}
				want = append(want, device)
			}
			result, err := runner.Run(t.Context(), host, want)
			if err == nil && len(result.Problems) > 0 {
				return fmt.Errorf("first report of %s: %v", host, result.Problems)
			}
			return err
		})
	}
	testutil.Must(t, reports.Wait())
}

func newBenchPlacement(t *testing.T, hosts []string) *memory.Handler {
	placement := memory.New(nil)
	for _, host := range hosts {
		if _, err := placement.Placement.CreateProvider("", host, ""); err != nil {
			t.Fatal(err)
		}
	}
	return placement
}

// startBenchConductors returns the IDs of the processes.
func startBenchConductors(t *testing.T, bus, url string, placement *memory.Handler, conductors int) []int {
	server := httptest.NewServer(placement)
	t.Cleanup(server.Close)
	pids := make([]int, conductors)
	for i := range pids {
		pids[i], _ = startConductorProgram(t, peerstack.ConfigFile(t, host, bus, fmt.Sprintf(
			"connection = %s\n[DEFAULT]\nhost = controller-%d\n[placement]\nauth_type = none\nendpoint_override = %s\n", url, i, server.URL)))
	}
	return pids
}

func measureAgents(t *testing.T, bus string, hosts []string, conductors int) {
	url, db := newBenchDatabase(t)
	pids := startBenchConductors(t, bus, url, newBenchPlacement(t, hosts), conductors)
	api := newConductorClient(t, bus)
	first := reportAtOnce(t, api, db, hosts)
	unchanged := reportAtOnce(t, api, db, hosts)
	var peaks []string
	for _, pid := range pids {
		peaks = append(peaks, benchreport.Format(peakMebibytes(t, pid), "MiB"))
	}
	fmt.Println(benchreport.Row(fmt.Sprint(conductors), benchreport.Format(first, "s"), benchreport.Format(unchanged, "s"), strings.Join(peaks, ", ")))
}

// newBenchDatabase creates a MariaDB database with the current schema.
func newBenchDatabase(t *testing.T) (url string, db *sql.DB) {
	s := &peerstack.Stack{T: t, Name: "cyborg_test_" + uuid.NewString()[:8]}
	s.CreateDatabase("cyborg")
	url = s.DatabaseURL("cyborg")
	schema, err := store.Connect(t.Context(), store.Config{URL: url})
	if err == nil {
		err = errors.Join(schema.Upgrade(t.Context(), store.Head), schema.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	return url, s.MySQL(s.Name + "_cyborg")
}

// reportAtOnce sends all hosts' reports and returns the seconds until they are reconciled.
func reportAtOnce(t *testing.T, api *cyborgrpc.ConductorAPI, db *sql.DB, hosts []string) float64 {
	const limit = 10 * time.Minute
	ctx, cancel := context.WithTimeout(speedContext(t), limit)
	defer cancel()
	var agents errgroup.Group
	start := time.Now()
	for _, host := range hosts {
		agents.Go(func() error { return api.ReportData(ctx, host, speedDevices(host, devicesPerAgent)) })
	}
	if err := agents.Wait(); err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, limit-time.Since(start), "all devices to be schedulable", func() bool {
		var n int
		if err := db.QueryRow("SELECT COUNT(rp_uuid) FROM deployables").Scan(&n); err != nil {
			t.Fatal(err)
		}
		return n == len(hosts)*devicesPerAgent
	})
	return time.Since(start).Seconds()
}
