//go:build integration

package conductors_test

import (
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/internal/benchreport"
)

// growthMemoryLimit makes the collector run within a round after all, before the benchmark's process exhausts the machine.
const growthMemoryLimit = 16 << 30

const growthSetup = `The fleets and their rounds are those of [Quiet hosts of a full cloud](#quiet-hosts-of-a-full-cloud), and every host has a running agent.
Each fleet has a MariaDB server of its own, and first runs ten rounds with InnoDB's default buffer pool. The pool is then enlarged, all
tables are read into it, and ten more rounds follow one that is not measured. The conductor keeps running, so its second peak of memory
includes the first. Each ratio in the summary divides the totals of ten rounds; its range is that of the single rounds.

The four measurements do not alternate, so a change in the machine's speed affects their ratios. The broker carries the same calls per
period in all four, so [its CPU time](#where-the-time-goes) can indicate such a change.`

// TestGrowthBench prints, for docs/benchmarks.md, how the cost of periods grows if every host has a running agent. The
// clouds run one after the other, so that the periodic jobs of the large one do not slow down the small one.
func TestGrowthBench(t *testing.T) {
	requireBench(t)
	var small, large poolComparison
	if !t.Run("small", func(t *testing.T) { small = comparePools(t, 1000) }) {
		return
	}
	if !t.Run("large", func(t *testing.T) { large = comparePools(t, 10000) }) {
		return
	}

	fmt.Printf("## Periods by number of hosts\n\n%s\n", growthSetup)
	printGrowth("With the default buffer pool", small.withDefaultPool, large.withDefaultPool)
	printGrowth("With a large buffer pool", small.withLargePool, large.withLargePool)
	costs := []growthCost{small.withDefaultPool, large.withDefaultPool, small.withLargePool, large.withLargePool}
	printDiskReads(costs)
	printProcesses(costs)
}

// poolComparison holds the costs of one fleet with each size of the buffer pool.
type poolComparison struct{ withDefaultPool, withLargePool growthCost }

func comparePools(t *testing.T, hosts int) (costs poolComparison) {
	database := startPrivateDatabase(t)
	f := startMemoryFleet(t, database.benchDatabase, hosts)
	costs.withDefaultPool = f.measureGrowth(database)
	database.enlargePool()
	database.loadTables()
	runRound(t, f.groups) // the shared listing has expired in the minute without agents
	costs.withLargePool = f.measureGrowth(database)

	return costs
}

// growthCost adds to a cycle's cost where its CPU time goes. Times are in seconds.
type growthCost struct {
	fleetCost
	processes   []float64 // the conductor, the database, the broker and the benchmark's process
	idleCores   float64   // of the services, while no agent runs
	collections int       // of the benchmark's garbage within a round; see [growthMemoryLimit]

	poolMebibytes, dataMebibytes float64
	pagesRead                    int // by the database, from disk
}

func (c growthCost) formatPool() string { return benchreport.Format(c.poolMebibytes, "MiB") }

func printGrowth(heading string, small, large growthCost) {
	const maxRatio = 11
	fmt.Printf("\n### %s\n", heading)
	printFleets(small.fleetCost, large.fleetCost)
	printFailedListings(small.fleetCost, large.fleetCost)
	ratio := benchreport.Ratio(large.rounds, small.rounds)
	ratio.Value = large.seconds / small.seconds
	name := fmt.Sprintf("ten periods, %s ÷ %s hosts, buffer pool of %s: time", benchreport.Count(large.hosts), benchreport.Count(small.hosts), large.formatPool())
	fmt.Println(benchreport.AtMost(name, ratio, maxRatio).InSummary())
}

func printDiskReads(fleets []growthCost) {
	fmt.Print(`
### Reads from disk

The size of the data is that of the tables' files, which include indexes and free space. A page has 16 KiB.
`)

	fmt.Println(benchreport.Header("hosts", "buffer pool", "size of the data", "pages read from disk during the ten rounds"))
	for _, f := range fleets {
		fmt.Println(benchreport.Row(benchreport.Count(f.hosts), f.formatPool(), benchreport.Format(f.dataMebibytes, "MiB"), benchreport.Count(f.pagesRead)))
	}
}

func printProcesses(fleets []growthCost) {
	fmt.Print(`
### Where the time goes

The benchmark's process holds all agents, so it collects its garbage between the rounds. Its CPU time includes that, and the time of the
rounds does not. The conductor's periodic jobs follow the clock and read the whole fleet, so a longer round includes more of their work.
Their cost is that of the services in a further minute in which no agent runs. That is an estimate, because the job that counts all units
runs less often than once a minute in the large fleet.
`)

	fmt.Println(benchreport.Header("hosts", "buffer pool", "CPU per period: conductor", "database", "broker", "agents, Nova and Placement",
		"cores of the services without agents", "their CPU per period, less that cost"))

	for _, f := range fleets {
		row := []string{benchreport.Count(f.hosts), f.formatPool()}
		for _, seconds := range f.processes {
			row = append(row, benchreport.Format(seconds/f.periods, "s"))
		}
		withoutJobs := f.cpu - f.idleCores*f.window
		row = append(row, benchreport.Format(f.idleCores, ""), benchreport.Format(withoutJobs/f.periods, "s"))
		fmt.Println(benchreport.Row(row...))
	}

	for _, f := range fleets {
		if f.collections > 0 {
			fmt.Printf("\nWith %s hosts and a pool of %s, the process reached its memory limit, so the rounds include %d collections.\n",
				benchreport.Count(f.hosts), f.formatPool(), f.collections)
		}
	}
}

// measureGrowth runs a cycle of periods, and then a minute without agents.
func (f *benchFleet) measureGrowth(database privateDatabase) (cost growthCost) {
	// The agents of the large fleet hold 5 GB. A collection of that heap within a round would delay the in-memory Placement.
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(growthMemoryLimit))
	f.prepareRound = runtime.GC

	pids := []int{f.conductorPID, f.databasePID, f.brokerPID, os.Getpid()}
	before := make([]float64, len(pids))
	for i, pid := range pids {
		before[i] = cpuSeconds(f.t, pid)
	}

	collectionsBefore := countUnforcedCollections()
	pagesBefore := database.countPagesRead()
	cost.fleetCost = f.measureCycle(0)
	cost.pagesRead = database.countPagesRead() - pagesBefore
	cost.collections = countUnforcedCollections() - collectionsBefore

	for i, pid := range pids {
		cost.processes = append(cost.processes, cpuSeconds(f.t, pid)-before[i])
	}

	cost.poolMebibytes = database.readPoolMebibytes()
	cost.dataMebibytes = database.readDataMebibytes()
	f.checkRows()

	pause := agent.DefaultInterval
	if benchreport.IsShort() {
		pause = time.Second
	}
	idleBefore := cpuSeconds(f.t, f.servicePIDs...)
	time.Sleep(pause)
	cost.idleCores = (cpuSeconds(f.t, f.servicePIDs...) - idleBefore) / pause.Seconds()
	f.t.Logf("measured: %+v", cost) // keeps the figures if a later step of this long run fails
	return cost
}

func countUnforcedCollections() int {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int(stats.NumGC - stats.NumForcedGC)
}
