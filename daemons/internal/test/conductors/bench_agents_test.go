//go:build integration

package conductors_test

import (
	"fmt"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
	"github.com/go-cyborg/cyborg/internal/benchreport"
)

const (
	// agentGroups is the number of RPC clients. It limits the agents that are inside a period, because they share the CPUs
	// with the services.
	agentGroups = 64
	// warmUpPeriods covers the first report, the complete period that follows it, and the first check-in that has a shared listing.
	warmUpPeriods = 3
)

const fleetSetup = `Each host has 8 GPUs. Servers with one, two or four GPUs hold 90 % of them, with ARQs, allocations and libvirt definitions.
The agents run the real agent's code in one process, on one simulated PCI tree, and share up to 64 RabbitMQ clients. In a round, every
agent runs one whole period, one at a time on each client. Ten consecutive rounds are measured, so each agent has one complete period.
The conductor is a separate process with default settings, on MariaDB. Nova is a fake and Placement is the in-memory one, both served
over HTTP; their CPU time is not counted. All processes share the machine's CPUs. Check-ins share a listing of Placement's free GPUs, which
the conductor renews every 15 s. Rounds do not wait for the next minute, so a shorter round has fewer than a period's four listings.`

// TestAgentsBench prints, for docs/benchmarks.md, what the quiet hosts of a full cloud cost.
func TestAgentsBench(t *testing.T) {
	requireBench(t)

	minute := agent.DefaultInterval // every frequent job of the conductor runs within this time
	if benchreport.IsShort() {
		minute = time.Second
	}

	var small, large, withPlacement fleetCost
	var listing listingCost

	t.Run("in-memory Placement", func(t *testing.T) {
		f := startMemoryFleet(t, newBenchDatabase(t), 1000)
		small = f.measureCycle(0)
		f.checkRows()
		f.multiply(periodsPerCycle)
		large = f.measureCycle(minute)
		f.checkRows()
	})

	if large.hosts == 0 {
		t.Fatal("the large fleet was not measured")
	}

	t.Run("real Placement", func(t *testing.T) {
		f := startRealFleet(t, 40)
		withPlacement = f.measureCycle(0)
		f.checkRows()
		listing = f.measureListing(large.hosts)
	})

	if t.Failed() || listing.hosts == 0 {
		t.Fatal("a fleet was not measured")
	}

	fmt.Printf("## Quiet hosts of a full cloud\n\n%s\n", fleetSetup)
	printFleets(small)
	printPlacementShare(withPlacement, listing)
	printCores(large, withPlacement, listing)
	printFailedListings(small, large, withPlacement)
}

func printPlacementShare(f fleetCost, listing listingCost) {
	fmt.Printf(`
### Placement's share

The same ten rounds on %d such hosts use the real Placement, with Keystone tokens. Its tables are in the same MariaDB, so its queries
count as the database's time. The conductor's sweeps are set to an hour, because their fixed cost would distort so small a fleet.

Placement's rows are then copied until it has %s hosts. One listing of their %s free GPUs takes %s of CPU in Placement and its
database. The table divides a conductor's four listings per period among these hosts.
`, f.hosts, benchreport.Count(listing.hosts), benchreport.Count(listing.providers), benchreport.Format(listing.cpu, "s"))

	own := f.cpu / f.periods
	placement := f.placementCPU / f.periods
	shared := listingsPerPeriod * listing.cpu / float64(listing.hosts)
	share := 100 * (placement + shared) / (own + placement + shared)
	fmt.Println(benchreport.Header("CPU of conductor, database and broker per period", "CPU of Placement per period", "CPU of the listings per period",
		"share of Placement and listings"))
	fmt.Println(benchreport.Row(benchreport.Format(own, "s"), benchreport.Format(placement, "s"), benchreport.Format(shared, "s"), fmt.Sprintf("%.0f %%", share)))
}

// printCores takes a fleet that has run as many periods as it has hosts.
func printCores(large, withPlacement fleetCost, listing listingCost) {
	hosts := benchreport.Count(large.hosts)
	fmt.Printf(`
### Cores for %s hosts

The first fleet's rows, providers and servers are copied until there are %[1]s hosts. The copies have no agents. Instead, the original agents
run ten more rounds, which are the %[1]s periods of one minute; they took %s. The CPU time covers %s, so it includes the
conductor's periodic jobs and listings for all hosts. The conductor's peak memory was %s.
`, hosts, benchreport.Format(large.seconds, "s"), benchreport.Format(large.window, "s"), benchreport.Format(large.mebibytes, "MiB"))

	minute := agent.DefaultInterval.Seconds()
	own := large.cpu / minute
	placementPerPeriod := withPlacement.placementCPU / withPlacement.periods
	placement := placementPerPeriod * large.periods / minute
	listings := listingsPerPeriod * listing.cpu / minute
	fmt.Println(benchreport.Header("services", "cores", "method"))
	fmt.Println(benchreport.Row("conductor, database and broker", benchreport.Format(own, ""), "that CPU time ÷ 60 s"))
	fmt.Println(benchreport.Row("Placement", benchreport.Format(placement, ""), "extrapolated: its CPU time per period in the small fleet × "+hosts+" ÷ 60 s"))
	fmt.Println(benchreport.Row("Placement and its database, for the listings", benchreport.Format(listings, ""), "one listing × 4 ÷ 60 s; each further conductor adds as much"))
	fmt.Println("\nThe summary has their sum. It omits Placement's other queries, the sweeps' requests to Placement and Nova, and the broker's cost of\n" +
		"a connection for each host.")
	name := hosts + " quiet hosts, 90 % allocated: cores of conductor, database, broker and Placement, calculated"
	fmt.Println(benchreport.Headline(name, benchreport.Figure{Value: own + placement + listings}, ""))
}

// fleetCost is the cost of one cycle of periods of every agent. Times are in seconds.
type fleetCost struct {
	hosts          int // including the copies
	periods, calls float64
	trees          float64 // readings of a host's providers; 0 for the real Placement
	failedListings int     // since the conductor's start, because the pause after an earlier failure can reach into the cycle
	rounds         []float64
	seconds        float64 // the sum of the rounds
	window         float64 // the time that the CPU times cover
	cpu            float64 // of the conductor, the database and the broker
	placementCPU   float64 // 0 for the in-memory Placement
	mebibytes      float64 // the conductor's peak
}

func printFleets(fleets ...fleetCost) {
	fmt.Println(benchreport.Header("hosts", "ten rounds", "one round", "calls per period", "hosts' requests to Placement per period",
		"CPU of conductor, database and broker per period", "conductor's peak memory"))

	for _, f := range fleets {
		fmt.Println(benchreport.Row(benchreport.Count(f.hosts), benchreport.Format(f.seconds, "s"), benchreport.Summarize(f.rounds).Text("s"),
			benchreport.Format(f.calls/f.periods, ""), benchreport.Format(f.trees/f.periods, ""),
			benchreport.Format(f.cpu/f.periods, "s"), benchreport.Format(f.mebibytes, "MiB")))
	}
}

func printFailedListings(fleets ...fleetCost) {
	for _, f := range fleets {
		if f.failedListings > 0 {
			fmt.Printf("\nWith %s hosts, %d of the shared listings failed before or during the rounds, so check-ins may have read Placement more often.\n",
				benchreport.Count(f.hosts), f.failedListings)
		}
	}
}

// measureCycle runs a cycle of periods. If that takes less than minWindow, the CPU times include a pause for the rest.
func (f *benchFleet) measureCycle(minWindow time.Duration) fleetCost {
	t := f.t
	cost := fleetCost{hosts: f.storedHosts, periods: float64(len(f.hosts) * periodsPerCycle)}
	callsBefore := f.countCalls()
	treesBefore := f.trees.Load()
	cpuBefore := cpuSeconds(t, f.servicePIDs...)
	placementBefore := cpuSeconds(t, f.placementPIDs...)
	start := time.Now()

	for i := range periodsPerCycle {
		f.prepareRound()
		cost.rounds = append(cost.rounds, runRound(t, f.groups))
		cost.seconds += cost.rounds[i]
	}

	time.Sleep(minWindow - time.Since(start))
	cost.window = time.Since(start).Seconds()
	cost.cpu = cpuSeconds(t, f.servicePIDs...) - cpuBefore
	cost.placementCPU = cpuSeconds(t, f.placementPIDs...) - placementBefore
	cost.calls = f.countCalls() - callsBefore
	cost.trees = float64(f.trees.Load() - treesBefore)
	cost.failedListings = f.countFailedListings()
	cost.mebibytes = peakMebibytes(t, f.conductorPID)
	if cost.calls > cost.periods*maxCallsPerPeriod {
		t.Fatalf("the hosts are not quiet: %.0f calls in %.0f periods", cost.calls, cost.periods)
	}
	if cost.trees > cost.periods*maxTreesPerPeriod {
		t.Fatalf("the check-ins share no listing: %.0f trees were read in %.0f periods", cost.trees, cost.periods)
	}

	return cost
}

func (f *benchFleet) countCalls() (calls float64) {
	for _, group := range f.groups {
		calls += float64(group.calls.Load())
	}
	return calls
}

// checkRows fails unless the conductor has found the fleet healthy and left it 90 % allocated.
func (f *benchFleet) checkRows() {
	devices := f.storedHosts * devicesPerAgent
	for query, want := range map[string]int{
		"SELECT COUNT(rp_uuid) FROM deployables":                                   devices,
		"SELECT COUNT(*) FROM extended_accelerator_requests WHERE state = 'Bound'": devices * 9 / 10,
		"SELECT COUNT(*) FROM go_cyborg_hosts WHERE stale_at IS NULL":              f.storedHosts,
		"SELECT COUNT(*) FROM go_cyborg_withholdings WHERE units > 0":              0,
	} {
		var got int
		testutil.Must(f.t, f.db.QueryRow(query).Scan(&got))
		if got != want {
			f.t.Fatalf("%s: got %d, want %d", query, got, want)
		}
	}
}

// runRound runs one period of every agent and returns the seconds that they take.
func runRound(t *testing.T, groups []*steppedAgents) float64 {
	var running errgroup.Group
	start := time.Now()

	for _, group := range groups {
		running.Go(group.runPeriods)
	}

	testutil.Must(t, running.Wait())
	return time.Since(start).Seconds()
}
