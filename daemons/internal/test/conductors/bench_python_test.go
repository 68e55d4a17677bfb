//go:build integration

package conductors_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/internal/benchreport"
	"github.com/go-cyborg/cyborg/ovo"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
)

const (
	benchConfig = "bench.conf"
	benchHost   = "bench"
)

// newBenchStack starts a stack with two Placement processes, because deployments run several and a first report sends
// concurrent requests.
func newBenchStack(t *testing.T) *speed {
	t.Helper()
	requireBench(t)
	s := newSpeed(t)
	s.RestartPlacement(2)
	s.config(benchConfig, "[conductor]\nreport_reply_budget = 3600\n", s.direct()...)
	return s
}

// reportFirst returns the seconds that the first report of a new host takes.
func (s *speed) reportFirst(t *testing.T, host string, n int) float64 {
	t.Helper()
	s.reset()
	s.AddHost(host)
	took := report(t, s.api, host, speedDevices(host, n))
	if rows, inventories := s.countSchedulable(), s.count("placement", "SELECT COUNT(*) FROM inventories"); rows != n || inventories != n {
		t.Fatalf("%d schedulable devices and %d inventories, want %d", rows, inventories, n)
	}
	return took.Seconds()
}

// The unchanged report is repeated up to maxRepeats times, until the repeats have taken repeatSeconds.
const maxRepeats, repeatSeconds = 5, 20

// contender is a conductor with its results.
type contender struct {
	start func() (pid int, stop func())
	limit float64 // seconds; a report that is predicted to take longer is extrapolated

	first, unchanged, memory []benchreport.Point
	cycles, logins           []float64
}

// TestConductorsBench prints the comparison with Cyborg 17's conductor for docs/benchmarks.md.
func TestConductorsBench(t *testing.T) {
	s := newBenchStack(t)
	ours := &contender{limit: 3600, start: func() (int, func()) { return startConductorProgram(t, s.File(benchConfig)) }}
	python := &contender{limit: 60, start: func() (int, func()) { return s.PythonConductorProcess(benchConfig) }}
	sizes, cycles := []int{8, 32, 128, 256, 512}, 7
	if benchreport.IsShort() {
		sizes, cycles, python.limit = []int{2, 4, 8}, 3, 0
	}
	order := []*contender{ours, python}
	for _, n := range sizes {
		for _, c := range order {
			c.measure(t, s, n, cycles)
		}
		slices.Reverse(order)
		cycles = 0
	}
	fmt.Printf(`## Conductor compared with Cyborg 17

The conductors take turns on the same RabbitMQ, MariaDB, Keystone and two Placement processes. For each size, a new conductor
is warmed up with a small report and then starts from empty databases. A device has one deployable, one handle and three
attributes. The first report is measured once, and the unchanged report %d times or for %d s, as a median. Python stops where a report
is predicted to take over %.0f s. Larger sizes are *extrapolated* by the power law through its last two measurements.
`, maxRepeats, repeatSeconds, python.limit)
	printComparison(benchreport.Chart{Name: "first-report", Title: "First report", Unit: "s"}, ours.first, python.first)
	printSpeedup("first report", ours.first, python.first, 4)
	printComparison(benchreport.Chart{Name: "unchanged-report", Title: "Unchanged report", Unit: "s"}, ours.unchanged, python.unchanged)
	printSpeedup("unchanged report", ours.unchanged, python.unchanged, 1000)
	printComparison(benchreport.Chart{Name: "memory", Title: "Peak resident memory", Unit: "MiB"}, ours.memory, python.memory)
	fmt.Println("\nPython's figure is that of its largest process, over the reports that it ran.")
	printCycles(ours, python)
}

// measure adds the results for a host with n devices, and times some ARQ cycles.
func (c *contender) measure(t *testing.T, s *speed, n, cycles int) {
	x := float64(n)
	if c.isTooSlow(c.first, x) {
		c.first = append(c.first, benchreport.Extrapolate(c.first, x))
		c.unchanged = append(c.unchanged, benchreport.Extrapolate(c.unchanged, x))
		return
	}
	pid, stop := c.start()
	defer stop()
	s.reportFirst(t, "warm-up", 4)
	c.first = append(c.first, benchreport.Point{X: x, Y: s.reportFirst(t, benchHost, n)})
	if c.isTooSlow(c.unchanged, x) {
		c.unchanged = append(c.unchanged, benchreport.Extrapolate(c.unchanged, x))
	} else {
		var seconds []float64
		for start := time.Now(); len(seconds) < maxRepeats && time.Since(start).Seconds() < repeatSeconds; {
			seconds = append(seconds, report(t, s.api, benchHost, speedDevices(benchHost, n)).Seconds())
		}
		c.unchanged = append(c.unchanged, benchreport.Point{X: x, Y: benchreport.Median(seconds)})
	}
	c.memory = append(c.memory, benchreport.Point{X: x, Y: peakMebibytes(t, pid)})
	c.measureCycles(t, s, cycles)
}

func (c *contender) isTooSlow(measured []benchreport.Point, x float64) bool {
	return len(measured) >= 2 && benchreport.Extrapolate(measured, x).Y > c.limit
}

func (c *contender) measureCycles(t *testing.T, s *speed, n int) {
	groups, err := cyborgrpc.GroupDicts([]arq.Group{{{Key: "resources:CUSTOM_PCI", Value: "1"}}})
	if err != nil {
		t.Fatal(err)
	}
	p, err := s.api.DeviceProfileCreate(speedContext(t), &cyborg.DeviceProfile{Name: ovo.Of("speed"), Groups: ovo.Of(groups)})
	if err != nil {
		t.Fatal(err)
	}
	for range n {
		c.cycles = append(c.cycles, s.cycle(t, s.api, benchHost, p.ID.Value()).Seconds())
		start := time.Now()
		s.Login("cyborg", "service")
		c.logins = append(c.logins, time.Since(start).Seconds())
	}
}

func printComparison(chart benchreport.Chart, ours, python []benchreport.Point) {
	chart.Series = []benchreport.Series{{Name: "go-cyborg", Points: ours}, {Name: "Cyborg 17", Points: python}}
	fmt.Printf("\n### %s\n%s\n%s\n", chart.Title, chart, benchreport.Header("devices", "Go", "Python", "Python ÷ Go"))
	for i, p := range ours {
		theirs, ratio := "–", "–"
		if i < len(python) {
			note := extrapolationNote(python[i])
			theirs, ratio = benchreport.Format(python[i].Y, chart.Unit)+note, benchreport.Format(python[i].Y/p.Y, "")+note
		}
		fmt.Println(benchreport.Row(benchreport.Format(p.X, ""), benchreport.Format(p.Y, chart.Unit), theirs, ratio))
	}
}

// printSpeedup prints the target for the largest size.
func printSpeedup(name string, ours, python []benchreport.Point, limit float64) {
	p, q := ours[len(ours)-1], python[len(ours)-1]
	fmt.Println(benchreport.AtLeast(fmt.Sprintf("%s, %.0f devices: Python's time%s ÷ Go's", name, p.X, extrapolationNote(q)), q.Y/p.Y, limit))
}

func extrapolationNote(p benchreport.Point) string {
	if p.Extrapolated {
		return " *(extrapolated)*"
	}
	return ""
}

func printCycles(ours, python *contender) {
	cycle, theirs, login := benchreport.Median(ours.cycles), benchreport.Median(python.cycles), benchreport.Median(python.logins)
	fmt.Printf("\n### ARQ cycle\n\nCreate, bind, unbind and delete over RPC on a host with %.0f devices; medians of %d cycles. Python logs in to Keystone for every bind.\n",
		ours.first[0].X, len(ours.cycles))
	fmt.Println(benchreport.Header("Go", "Python", "Python ÷ Go", "one login"))
	fmt.Println(benchreport.Row(benchreport.Format(cycle, "s"), benchreport.Format(theirs, "s"), benchreport.Format(theirs/cycle, ""), benchreport.Format(login, "s")))
	fmt.Println(benchreport.AtLeast("ARQ cycle: Python's time without its login ÷ Go's", (theirs-login)/cycle, 3))
}
