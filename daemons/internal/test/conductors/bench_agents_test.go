//go:build integration

package conductors_test

import (
	"database/sql"
	"errors"
	"fmt"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/daemons/internal/drivers"
	"github.com/go-cyborg/cyborg/daemons/internal/inventory"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/test/peerstack"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
	"github.com/go-cyborg/cyborg/internal/benchreport"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/reconcile/placement/memory"
)

const (
	// agentGroups is the number of RPC clients. It limits the agents that are inside a period, because they share the CPUs
	// with the services.
	agentGroups = 64
	// warmUpPeriods covers the first report and the complete period that follows it.
	warmUpPeriods = 2
)

const fleetSetup = `The agents run the real agent's code in one process, on one simulated PCI tree with 8 GPUs, and share 64 RabbitMQ clients.
In a round, every agent runs one whole period, one at a time on each client. Ten consecutive rounds are measured, so that complete periods are included.
The conductor is a separate process with default settings, on MariaDB. Placement is the in-memory one, served over HTTP; its CPU time
is not counted. All processes share the machine's CPUs.`

// TestAgentsBench prints, for docs/benchmarks.md, what the periods of 1,000 quiet hosts cost.
func TestAgentsBench(t *testing.T) {
	requireBench(t)
	f := measureFleet(t, 1000, 0)
	fmt.Printf("## %s quiet hosts\n\n%s\n", benchreport.Count(f.hosts), fleetSetup)
	printFleets(f)
}

// TestGrowthBench prints, for docs/benchmarks.md, how the cost of periods grows with the number of hosts. The
// clouds run one after the other, so that the periodic jobs of the large one do not slow down the small one.
func TestGrowthBench(t *testing.T) {
	requireBench(t)
	const maxRatio = 11
	pause := agent.DefaultInterval // every frequent job of the conductor runs within this time
	if benchreport.IsShort() {
		pause = time.Second
	}
	var small, large fleetCost
	if !t.Run("small", func(t *testing.T) { small = measureFleet(t, 1000, 0) }) {
		return
	}
	if !t.Run("large", func(t *testing.T) { large = measureFleet(t, 10000, pause) }) {
		return
	}
	fmt.Printf("## Periods by number of hosts\n\n%s\n", fleetSetup)
	printFleets(small, large)

	forPeriods := large.cpu / (periodsPerCycle * agent.DefaultInterval.Seconds())
	forJobs := large.pauseCPU / pause.Seconds()
	hosts := benchreport.Count(large.hosts)
	fmt.Printf("\nCalculated from these CPU times, %s quiet hosts with one period a minute need **%s cores** for conductor, database and broker.\n"+
		"That includes %s cores for the periodic jobs, measured over %s without calls. No device is bound. Placement is not included;\n"+
		"it gets at least one request per period. The summary's ratio divides the totals of ten rounds; its range is that of the single rounds.\n",
		hosts, benchreport.Format(forPeriods+forJobs, ""), benchreport.Format(forJobs, ""), benchreport.Format(pause.Seconds(), "s"))
	ratio := benchreport.Ratio(large.rounds, small.rounds)
	ratio.Value = large.seconds / small.seconds
	fmt.Println(benchreport.AtMost(fmt.Sprintf("ten periods, %s ÷ %s hosts: time", hosts, benchreport.Count(small.hosts)), ratio, maxRatio).InSummary())
}

// fleetCost is the cost of one cycle of periods on every host. Times are in seconds, and CPU times are those of the
// conductor, the database and the broker.
type fleetCost struct {
	hosts        int
	rounds       []float64
	seconds, cpu float64
	pauseCPU     float64
	calls        int64
	mebibytes    float64 // the conductor's peak
}

func printFleets(fleets ...fleetCost) {
	fmt.Println(benchreport.Header("hosts", "ten rounds", "one round", "calls per period", "CPU of conductor, database and broker per period", "conductor's peak memory"))
	for _, f := range fleets {
		periods := float64(f.hosts * periodsPerCycle)
		fmt.Println(benchreport.Row(benchreport.Count(f.hosts), benchreport.Format(f.seconds, "s"), benchreport.Summarize(f.rounds).Text("s"),
			benchreport.Format(float64(f.calls)/periods, ""), benchreport.Format(f.cpu/periods, "s"), benchreport.Format(f.mebibytes, "MiB")))
	}
}

// measureFleet runs a cycle of periods in a new cloud, and then leaves the cloud without calls for the pause.
func measureFleet(t *testing.T, size int, pause time.Duration) fleetCost {
	hosts, sysfs := nameHosts(size), t.TempDir()
	writeHostTree(t, sysfs, 0)
	bus, placement := peerstack.Vhost(t), newBenchPlacement(t, hosts)
	url, db := newBenchDatabase(t)
	groups := make([]*steppedAgents, min(agentGroups, len(hosts)))
	for i := range groups {
		groups[i] = newSteppedAgents(t, bus, sysfs)
	}
	storeHosts(t, url, placement, groups[0], hosts)
	conductor := startBenchConductor(t, bus, url, placement)
	services := append(findServers(t, db), conductor)
	for i, host := range hosts {
		groups[i%len(groups)].add(host)
	}
	for range warmUpPeriods {
		runRound(t, groups)
	}

	f := fleetCost{hosts: len(hosts)}
	cpuBefore := cpuSeconds(t, services...)
	for i := range periodsPerCycle {
		f.rounds = append(f.rounds, runRound(t, groups))
		f.seconds += f.rounds[i]
	}
	cpuAfter := cpuSeconds(t, services...)
	f.cpu = cpuAfter - cpuBefore
	for _, group := range groups {
		f.calls += group.countCycleCalls()
	}
	<-time.After(pause)
	f.pauseCPU = cpuSeconds(t, services...) - cpuAfter
	f.mebibytes = peakMebibytes(t, conductor)

	var schedulable int
	testutil.Must(t, db.QueryRow("SELECT COUNT(rp_uuid) FROM deployables").Scan(&schedulable))
	if want := len(hosts) * devicesPerAgent; schedulable != want {
		t.Fatalf("%d schedulable devices, want %d", schedulable, want)
	}
	return f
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

func nameHosts(n int) []string {
	if benchreport.IsShort() {
		n /= 100
	}
	hosts := make([]string, n)
	for i := range hosts {
		hosts[i] = fmt.Sprintf("compute-%05d", i)
	}
	return hosts
}

// storeHosts applies the first reports in this process, which is several times as fast.
func storeHosts(t *testing.T, url string, placement *memory.Handler, agents *steppedAgents, hosts []string) {
	db, err := store.Open(t.Context(), store.Config{URL: url})
	testutil.Must(t, err)
	defer db.Close()
	runner := &reconcile.Runner{Store: db, Placement: placement.Placement}
	var reports errgroup.Group
	reports.SetLimit(8)
	for _, host := range hosts {
		loaded, err := drivers.Load(drivers.OptionsOf(agents.configure(host)), agents.daemon.DriverHost(nil))
		testutil.Must(t, err)
		_, err = loaded[0].InitHost(t.Context(), agents.remote)
		testutil.Must(t, err)
		found, err := loaded[0].Discover(t.Context())
		testutil.Must(t, err)
		reports.Go(func() error {
			var want []reconcile.Device
			for _, object := range found {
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

func startBenchConductor(t *testing.T, bus, url string, placement *memory.Handler) (pid int) {
	server := httptest.NewServer(placement)
	t.Cleanup(server.Close)
	pid, _ = startConductorProgram(t, peerstack.ConfigFile(t, host, bus, fmt.Sprintf(
		"connection = %s\n[DEFAULT]\nhost = controller\n[placement]\nauth_type = none\nendpoint_override = %s\n", url, server.URL)))
	return pid
}

// newBenchDatabase creates a MariaDB database with the current schema.
func newBenchDatabase(t *testing.T) (url string, db *sql.DB) {
	s := &peerstack.Stack{T: t, Name: "cyborg_test_" + uuid.NewString()[:8]}
	s.CreateDatabase("cyborg")
	url = s.DatabaseURL("cyborg")
	upgradeSchema(t, url)
	return url, s.MySQL(s.Name + "_cyborg")
}

func upgradeSchema(t *testing.T, url string) {
	t.Helper()
	schema, err := store.Connect(t.Context(), store.Config{URL: url})
	testutil.Must(t, err)
	testutil.Must(t, errors.Join(schema.Upgrade(t.Context(), store.Head), schema.Close()))
}
