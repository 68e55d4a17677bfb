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

// TestGrowthBench prints, for docs/benchmarks.md, how the cost of periods grows if every host has a running agent. The
// clouds run one after the other, so that the periodic jobs of the large one do not slow down the small one.
func TestGrowthBench(t *testing.T) {
	requireBench(t)
	const maxRatio = 11
	var small, large growthCost
	if !t.Run("small", func(t *testing.T) { small = startMemoryFleet(t, 1000).measureGrowth() }) {
		return
	}
	if !t.Run("large", func(t *testing.T) { large = startMemoryFleet(t, 10000).measureGrowth() }) {
		return
	}
	fmt.Printf("## Periods by number of hosts\n\n%s\n", fleetSetup)
	printFleets(small.fleetCost, large.fleetCost)
	fmt.Println("\nThe summary's ratio divides the totals of ten rounds; its range is that of the single rounds.")
	printProcesses(small, large)
	ratio := benchreport.Ratio(large.rounds, small.rounds)
	ratio.Value = large.seconds / small.seconds
	name := fmt.Sprintf("ten periods, %s ÷ %s hosts: time", benchreport.Count(large.hosts), benchreport.Count(small.hosts))
	fmt.Println(benchreport.AtMost(name, ratio, maxRatio).InSummary())
}

// growthCost adds to a cycle's cost where its CPU time goes. Times are in seconds.
type growthCost struct {
	fleetCost
	processes   []float64 // the conductor, the database, the broker and the benchmark's process
	idleCores   float64   // of the services, while no agent runs
	collections int       // of the benchmark's garbage within a round; see [growthMemoryLimit]
}

func printProcesses(fleets ...growthCost) {
	fmt.Print(`
### Where the time goes

The benchmark's process holds all agents, so it collects its garbage between the rounds. Its CPU time includes that, and the time of the
rounds does not. The conductor's periodic jobs follow the clock and read the whole fleet, so a longer round includes more of their work.
Their cost is that of the services in a further minute in which no agent runs. That is an estimate, because the job that counts all units
runs less often than once a minute in the large fleet.
`)
	fmt.Println(benchreport.Header("hosts", "CPU per period: conductor", "database", "broker", "agents, Nova and Placement",
		"cores of the services without agents", "their CPU per period, less that cost"))
	for _, f := range fleets {
		row := []string{benchreport.Count(f.hosts)}
		for _, seconds := range f.processes {
			row = append(row, benchreport.Format(seconds/f.periods, "s"))
		}
		withoutJobs := f.cpu - f.idleCores*f.window
		row = append(row, benchreport.Format(f.idleCores, ""), benchreport.Format(withoutJobs/f.periods, "s"))
		fmt.Println(benchreport.Row(row...))
	}
	for _, f := range fleets {
		if f.collections > 0 {
			fmt.Printf("\nWith %s hosts, the process reached its memory limit, so the rounds include %d collections.\n", benchreport.Count(f.hosts), f.collections)
		}
	}
}

// measureGrowth runs a cycle of periods, and then a minute without agents.
func (f *benchFleet) measureGrowth() (cost growthCost) {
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
	cost.fleetCost = f.measureCycle(0)
	cost.collections = countUnforcedCollections() - collectionsBefore
	for i, pid := range pids {
		cost.processes = append(cost.processes, cpuSeconds(f.t, pid)-before[i])
	}

	pause := agent.DefaultInterval
	if benchreport.IsShort() {
		pause = time.Second
	}
	idleBefore := cpuSeconds(f.t, f.servicePIDs...)
	<-time.After(pause)
	cost.idleCores = (cpuSeconds(f.t, f.servicePIDs...) - idleBefore) / pause.Seconds()
	return cost
}

func countUnforcedCollections() int {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int(stats.NumGC - stats.NumForcedGC)
}
