package conductor_test

import (
	"cmp"
	"database/sql"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/test/peerstack"
	"github.com/go-cyborg/cyborg/ovo"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
)

// TestInteropSpeed compares the cost of reports and binds in the Go and Python conductors. They take turns on the same
// Placement, Keystone and database server. To cancel out machine load and leftover state, each turn starts with empty
// databases, the order is reversed every round, and medians are compared.
//
// With CYBORG_TEST_FULL=1 the test takes about fifteen minutes, mostly in Python. Otherwise it uses smaller sizes and
// prints the ratios without checking them. With -short it checks only the counts of statements and requests.
func TestInteropSpeed(t *testing.T) {
	s := newSpeed(t)
	full := os.Getenv("CYBORG_TEST_FULL") == "1"
	size := speedSize{devices: 128, rounds: 1, large: 256, budget: time.Second}
	switch {
	case testing.Short():
		s.checkCounts(t, 64)
		return
	case full:
		size = speedSize{devices: 512, rounds: 3, large: 4096, budget: 5 * time.Second}
	}
	s.checkCounts(t, size.devices)
	s.checkReplyBudget(t, size)
	s.RestartPlacement(placementProcesses)
	c := s.sideBySide(t, size)
	s.RestartPlacement(1)
	s.oneProcess(t, c)
	c.checkRatios(t, full)
}

// placementProcesses is the number of Placement workers during the comparison. A first report sends concurrent
// requests, and real deployments run several workers. The single-worker time is printed separately.
const placementProcesses = 2

// speedSize sets the size of the measurements.
type speedSize struct {
	devices, rounds int
	large           int           // number of devices in a report that takes longer than report_reply_budget
	budget          time.Duration // value of report_reply_budget for the large report
}

const unchangedReports = 5

// speed is a stack with the clients that the measurements need.
type speed struct {
	*stack
	api    *cyborgrpc.ConductorAPI
	tables map[string]*sql.DB // the cyborg and placement databases
}

func newSpeed(t *testing.T) *speed {
	t.Helper()
	s := &speed{stack: &stack{peerstack.New(t, peerstack.Config{CostlyLogins: true})}, tables: map[string]*sql.DB{}}
	s.Inside("cyborg-dbsync", "--config-file", s.Dir+"/cyborg.conf", "upgrade")
	for _, kind := range []string{"cyborg", "placement"} {
		s.tables[kind] = s.MySQL(s.Name + "_" + kind)
		s.tables[kind].SetMaxOpenConns(1) // session variables must apply to all statements
	}
	s.api = s.client(t)
	return s
}

// config writes a variant of cyborg.conf and returns its name.
func (s *speed) config(name, more string, replace ...string) string {
	s.T.Helper()
	text, err := os.ReadFile(s.File("cyborg.conf"))
	if err != nil {
		s.T.Fatal(err)
	}
	out := strings.NewReplacer(append(replace, "[DEFAULT]\n", "[DEFAULT]\nrpc_response_timeout = 3600\n")...).Replace(string(text))
	s.Write(name, out+more)
	return name
}

// direct returns a configuration change that bypasses the Placement proxy, whose overhead would distort the times.
func (s *speed) direct() []string {
	return []string{"[placement]\n", "[placement]\nendpoint_override = " + s.URL("placement") + "\n"}
}

// reset empties both databases, as they were before the first report.
func (s *speed) reset() {
	s.T.Helper()
	for kind, tables := range map[string]string{
		"cyborg":    "extended_accelerator_requests attach_handles attributes deployables controlpath_ids devices device_profiles",
		"placement": "allocations consumers inventories resource_provider_traits resource_provider_aggregates resource_providers",
	} {
		statements := []string{"SET FOREIGN_KEY_CHECKS = 0"}
		for table := range strings.FieldsSeq(tables) {
			statements = append(statements, "TRUNCATE TABLE "+table)
		}
		for _, statement := range statements {
			if _, err := s.tables[kind].Exec(statement); err != nil {
				s.T.Fatal(err)
			}
		}
	}
}

// count returns the result of a COUNT query.
func (s *speed) count(kind, query string) (n int) {
	s.T.Helper()
	if err := s.tables[kind].QueryRow(query).Scan(&n); err != nil {
		s.T.Fatal(err)
	}
	return n
}

func (s *speed) countSchedulable() int {
	s.T.Helper()
	return s.count("cyborg", "SELECT COUNT(*) FROM deployables WHERE rp_uuid IS NOT NULL")
}

// checkCounts checks the number of SQL statements and Placement requests in a report of n devices. It sends several
// reports and uses the lowest counts, because the conductor's periodic sweep can inflate the counts of one report.
func (s *speed) checkCounts(t *testing.T, n int) {
	t.Helper()
	const host = "speed-counts"
	asks := countStatements(t)
	config := s.config("counts.conf", "[conductor]\nreport_reply_budget = 3600\n", "@127.0.0.1:3306/", fmt.Sprintf("@127.0.0.1:%d/", asks.port))
	s.AddHost(host)
	stop := s.GoConductor(config)
	defer s.reset()
	defer stop()
	all := speedDevices(host, n)
	s.Front.Take()
	asks.take()
	report(t, s.api, host, all)
	first, requests := asks.take(), s.takeRequests()
	fmt.Fprintf(os.Stdout, "interop speed: %d devices first: %d SQL statements, %d requests to Placement (%s)\n", n, len(first), len(requests), summarizeRequests(requests))
	if len(requests) > 3*n+4 || len(requests) < 3*n {
		t.Errorf("a first report of %d devices takes %d requests to Placement, want 3 for each and at most 4 more: the root, its tree, a class and a trait", n, len(requests))
	}
	if on := s.countSchedulable(); on != n {
		t.Errorf("%d of %d devices are schedulable", on, n)
	}
	var least, asked []string
	for i := range unchangedReports {
		report(t, s.api, host, all)
		statements, requests := asks.take(), s.takeRequests()
		if i == 0 || len(statements) < len(least) {
			least = statements
		}
		if i == 0 || len(requests) < len(asked) {
			asked = requests
		}
	}
	fmt.Fprintf(os.Stdout, "interop speed: %d devices unchanged: %d SQL statements, %d requests to Placement (%s)\n", n, len(least), len(asked), summarizeRequests(asked))
	if len(least) == 0 || len(least) > 10 {
		t.Errorf("an unchanged report takes %d SQL statements, want at most 10: %q", len(least), least)
	}
	if len(asked) == 0 || len(asked) > 2 {
		t.Errorf("an unchanged report takes %d requests to Placement, want at most 2: %q", len(asked), asked)
	}
}

// takeRequests returns the recorded Placement requests, without those of the readiness check.
func (s *speed) takeRequests() []string {
	return slices.DeleteFunc(s.Front.Take(), func(r string) bool {
		return strings.HasPrefix(r, "GET /resource_providers?uuid=00000000-")
	})
}

// checkReplyBudget sends a first report that takes longer than report_reply_budget. The conductor must reply on time
// and finish the report in the background.
func (s *speed) checkReplyBudget(t *testing.T, size speedSize) {
	t.Helper()
	const host = "speed-large"
	config := s.config("large.conf", fmt.Sprintf("[conductor]\nreport_reply_budget = %g\n", size.budget.Seconds()), s.direct()...)
	s.AddHost(host)
	stop := s.GoConductor(config)
	defer s.reset()
	defer stop()
	all := speedDevices(host, size.large)
	start := time.Now()
	answer := report(t, s.api, host, all)
	rows := s.count("cyborg", "SELECT COUNT(*) FROM devices")
	left := size.large - s.countSchedulable()
	s.UntilWithin(10*time.Minute, "every device is schedulable", func() bool { return s.countSchedulable() == size.large })
	done := time.Since(start)
	unchanged := report(t, s.api, host, all)
	fmt.Fprintf(os.Stdout, "interop speed: %d devices first: answered after %s (budget %s) with %d rows and %d devices not yet schedulable, complete after %s; unchanged %s; load %s\n",
		size.large, answer.Round(time.Millisecond), size.budget, rows, left, done.Round(time.Millisecond), unchanged.Round(time.Millisecond), machineLoad())
	if rows != size.large || left == 0 {
		t.Errorf("at the answer: %d rows, %d devices unschedulable, want %d rows and some", rows, left, size.large)
	}
	if providers := s.count("placement", "SELECT COUNT(*) FROM inventories"); providers != size.large {
		t.Errorf("Placement has %d inventories", providers)
	}
	if answer > size.budget+time.Second {
		t.Errorf("answered after %s, the budget is %s", answer, size.budget)
	}
	if unchanged > 10*time.Second {
		t.Errorf("an unchanged report of %d devices took %s", size.large, unchanged)
	}
}

// figures holds one conductor's times from all rounds.
type figures struct{ first, unchanged, cycle, login []time.Duration }

// turn measures one conductor for one round.
func (s *speed) turn(t *testing.T, f *figures, start func(string) func(), host string, n, again int) {
	t.Helper()
	s.AddHost(host)
	stop := start("speed.conf")
	defer s.reset()
	defer stop()
	all := speedDevices(host, n)
	f.first = append(f.first, report(t, s.api, host, all))
	if on := s.countSchedulable(); on != n {
		t.Errorf("%s: %d of %d devices are schedulable", host, on, n)
	}
	for range again {
		f.unchanged = append(f.unchanged, report(t, s.api, host, all))
	}
	groups, err := cyborgrpc.GroupDicts([]arq.Group{{{Key: "resources:CUSTOM_PCI", Value: "1"}}})
	if err != nil {
		t.Fatal(err)
	}
	p, err := s.api.DeviceProfileCreate(speedContext(t), &cyborg.DeviceProfile{Name: ovo.Of("speed"), Groups: ovo.Of(groups)})
	if err != nil {
		t.Fatal(err)
	}
	for range 21 {
		f.cycle = append(f.cycle, s.cycle(t, s.api, host, p.ID.Value()))
		start := time.Now()
		s.Login("cyborg", "service")
		f.login = append(f.login, time.Since(start)) // Python Cyborg logs in for every bind
	}
}

// comparison holds the times of both conductors and of the bare Placement requests.
type comparison struct {
	devices      int
	ours, theirs figures
	bare         []time.Duration
}

// oneProcess measures a first report with a single Placement worker.
func (s *speed) oneProcess(t *testing.T, c *comparison) {
	t.Helper()
	var alone figures
	s.turn(t, &alone, s.GoConductor, "speed-one", c.devices, 0)
	bare := s.bare(t, c.devices)
	s.reset()
	theirs := median(c.theirs.first)
	fmt.Fprintf(os.Stdout, "interop speed: Placement of one process: %d devices first: Go %s, bare requests %s; Python's %s is %.2f and %.2f times that; load %s\n",
		c.devices, alone.first[0], bare, theirs, ratio(theirs, alone.first[0]), ratio(theirs, bare), machineLoad())
}

func (s *speed) sideBySide(t *testing.T, size speedSize) *comparison {
	t.Helper()
	s.config("speed.conf", "[conductor]\nreport_reply_budget = 3600\n", s.direct()...)
	c := &comparison{devices: size.devices}
	s.Front.Take()
	for round := range size.rounds {
		again := 1 // an unchanged report takes Python minutes, so measure it only once
		if round > 0 {
			again = 0
		}
		turns := []func(){
			func() { s.turn(t, &c.ours, s.GoConductor, "speed-go", size.devices, unchangedReports) },
			func() { c.bare = append(c.bare, s.bare(t, size.devices)); s.reset() },
			func() { s.turn(t, &c.theirs, s.PythonConductor, "speed-python", size.devices, again) },
		}
		if round%2 == 1 {
			slices.Reverse(turns)
		}
		for _, turn := range turns {
			turn()
		}
		fmt.Fprintf(os.Stdout, "interop speed: round %d: %d devices first: Go %s, bare requests %s, Python %s; load %s\n",
			round+1, size.devices, c.ours.first[round], c.bare[round], c.theirs.first[round], machineLoad())
	}
	if past := s.Front.Take(); len(past) > 0 {
		t.Errorf("%d requests went through the front: %q", len(past), past[0])
	}
	return c
}

func median[T cmp.Ordered](all []T) T {
	sorted := slices.Sorted(slices.Values(all))
	return sorted[len(sorted)/2]
}

func ratio(a, b time.Duration) float64 { return float64(a) / float64(b) }

// byRound computes the ratio of the two times in each round and returns the median. Comparing within a round keeps the
// machine load similar.
func byRound(a, b []time.Duration) float64 {
	ratios := make([]float64, len(a))
	for i := range a {
		ratios[i] = ratio(a[i], b[i])
	}
	return median(ratios)
}

// checkRatios prints the results and, in a full run, checks the promised ratios.
func (c *comparison) checkRatios(t *testing.T, full bool) {
	t.Helper()
	ours, theirs := c.ours, c.theirs
	first, bare := byRound(theirs.first, ours.first), byRound(ours.first, c.bare)
	unchanged := ratio(median(theirs.unchanged), median(ours.unchanged))
	cycle, login := median(theirs.cycle), median(theirs.login)
	raw, without := ratio(cycle, median(ours.cycle)), ratio(cycle-login, median(ours.cycle))
	fmt.Fprintf(os.Stdout, "interop speed: %d devices first: Go %s, Python %s, ratio %.2f; bare requests %s, Go is %.2f times that (ratios by round)\n",
		c.devices, median(ours.first), median(theirs.first), first, median(c.bare), bare)
	fmt.Fprintf(os.Stdout, "interop speed: %d devices unchanged: Go %s, Python %s, ratio %.0f\n", c.devices, median(ours.unchanged), median(theirs.unchanged), unchanged)
	fmt.Fprintf(os.Stdout, "interop speed: ARQ cycle: Go %s, Python %s, ratio %.1f; login %s, ratio without it %.1f\n",
		median(ours.cycle), cycle, raw, login, without)
	if !full {
		return
	}
	for _, promise := range []struct {
		what string
		kept bool
	}{
		{"unchanged report 1,000 times faster", unchanged >= 1000},
		{"first report 4 times faster", first >= 4},
		{"first report within 1.3 bare requests", bare <= 1.3},
		{"ARQ cycle 20 times faster", raw >= 20},
		{"ARQ cycle 3 times faster without logins", without >= 3},
	} {
		if !promise.kept {
			t.Errorf("missed: %s", promise.what)
		}
	}
}
