//go:build integration

package driverkit_test

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/daemons/agent/nvmedriver/simhost"
	agentcmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/agent"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/drivers"
	"github.com/go-cyborg/cyborg/daemons/internal/messaging"
	"github.com/go-cyborg/cyborg/daemons/internal/test/peerstack"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/rpc"
)

// The GPUs of a [site]. The first two share an IOMMU group, so the host has a topology.
const (
	groupedGPU = "0000:01:00.0"
	secondGPU  = "0000:02:00.0"
	thirdGPU   = "0000:03:00.0"
)

// listingLifetime is how long check-ins may rely on a shared listing of Placement. The test's periods are so frequent
// that the conductors use such listings, as in a large cloud.
const listingLifetime = 30 * time.Second

// damage changes the rows or providers of a site behind the back of its conductors.
type damage struct {
	name  string
	apply func(*site)
	// isIgnored means that a report has never reacted to it.
	isIgnored bool
	// needsNewListing means that an earlier listing of Placement can hide it.
	needsNewListing bool
}

func listDamages() []damage {
	run := func(statements ...string) func(*site) {
		return func(s *site) {
			for _, statement := range statements {
				_, err := s.db.Exec(statement)
				testutil.Must(s, err)
			}
		}
	}

	const third = "(SELECT id FROM deployables WHERE name LIKE '%" + thirdGPU + "')"
	const thirdDevice = "(SELECT device_id FROM controlpath_ids WHERE cpid_info LIKE '%\"03\"%')"

	unreserve := func(s *site) {
		s.put(thirdGPU, "inventories", map[string]any{"CUSTOM_PCI": map[string]any{"total": 1, "reserved": 0}})
	}

	return []damage{
		{name: "model changed", apply: run("UPDATE devices SET model = 'other' WHERE type <> 'NVME'")},
		{name: "traits deleted", apply: run("DELETE FROM attributes WHERE `key` <> 'rc'")},
		{name: "units changed", apply: run("UPDATE deployables SET num_accelerators = 3 WHERE name LIKE '%" + thirdGPU + "'")},
		{name: "handle deleted", apply: run("DELETE FROM attach_handles WHERE deployable_id IN " + third)},
		{name: "deployables withdrawn", apply: run("UPDATE deployables SET rp_uuid = NULL")},
		{name: "topology damaged", apply: run("UPDATE go_cyborg_topologies SET topology = '{'")},
		{name: "hardware record deleted", apply: run("DELETE FROM go_cyborg_hardware")},
		{name: "drive state deleted", apply: run("DELETE FROM go_cyborg_drive_states")},
		{name: "host deleted", apply: run("DELETE FROM go_cyborg_hosts")},
		{name: "host suspended", apply: run("UPDATE go_cyborg_hosts SET stale_at = reported_at, suspended = TRUE")},
		{name: "provider deleted", needsNewListing: true, apply: func(s *site) { s.send(http.MethodDelete, s.providerPath(secondGPU), nil) }},
		{name: "provider's traits deleted", isIgnored: true, apply: func(s *site) { s.put(secondGPU, "traits", []string{}) }},
		{name: "device disabled", apply: run("UPDATE devices SET status = 'maintaining' WHERE id IN " + thirdDevice)},
		{name: "reservation removed", needsNewListing: true, apply: unreserve},
		{name: "reservation removed again", needsNewListing: true, apply: unreserve},
	}
}

// TestInteropOnePeriodRepairsWhatThePreviousReleaseRepairs damages two equal hosts between their periods. Each has two
// conductors, of this tree or of the newest release, and both use the real Placement.
func TestInteropOnePeriodRepairsWhatThePreviousReleaseRepairs(t *testing.T) {
	t.Parallel()

	stack := peerstack.New(t, peerstack.Config{SerialKeystone: true})
	programs := buildReleases(t)
	old, next := startSite(t, stack, programs, previous), startSite(t, stack, programs, current)

	for _, d := range listDamages() {
		next.awaitQuietPeriod()
		old.awaitQuietPeriod()
		d.apply(old)
		d.apply(next)

		if d.needsNewListing {
			time.Sleep(listingLifetime)
		}

		damaged := old.describe()
		old.runPeriod()
		next.runPeriod()

		repaired := old.describe()
		if diff := cmp.Diff(repaired, next.describe()); diff != "" {
			t.Fatalf("%s: the repairs differ (-previous +current):\n%s", d.name, diff)
		}
		if slices.Equal(damaged, repaired) != d.isIgnored {
			t.Errorf("%s: want ignored = %t; the period changed:\n%s", d.name, d.isIgnored, cmp.Diff(damaged, repaired))
		}
	}

	for line := range strings.Lines(old.agentLog.String() + old.read("log")) {
		if strings.Contains(line, "check_in") || strings.Contains(line, "check-in") || strings.Contains(line, "HostFact") {
			t.Errorf("a check-in or host fact fails with the previous release: %s", line)
		}
	}
}

// site is a database with two conductors of one release, and this tree's agent, whose periods the test starts.
type site struct {
	*cloud
	stack *peerstack.Stack
	name  string // of the host
	db    *sql.DB

	agentLog testutil.Buffer
	reports  atomic.Int64
	proceed  chan struct{}
	ended    chan error
}

func startSite(t *testing.T, stack *peerstack.Stack, programs string, r release) *site {
	t.Helper()

	s := &site{stack: stack, name: "host-" + string(r), proceed: make(chan struct{}), ended: make(chan error)}
	stack.AddHost(s.name)
	stack.CreateDatabase(string(r))
	s.db = stack.MySQL(stack.Name + "_" + string(r))

	s.cloud = newCloud(t, fmt.Sprintf(upgradeConfig, stack.DatabaseURL(string(r)))+stack.Auth("placement", "cyborg")+
		fmt.Sprintf("endpoint_override = %s\n[DEFAULT]\nhost = %s\n[agent]\nresource_provider_name = %[2]s\n", stack.Front.URL, s.name)+
		"[conductor]\nsweep_interval = 3600\nagent_report_period = 3600\nreport_reply_budget = 50\n") // only reports repair

	testutil.Must(s, os.Symlink(filepath.Join(programs, string(r)), s.path("bin")))
	s.plug(groupedGPU + "  10de  25b6  030200  vfio-pci  0  iommu=1\n" + secondGPU + "  10de  25b6  030200  vfio-pci  0  iommu=1\n" +
		thirdGPU + "  10de  25b6  030200  vfio-pci  0  iommu=2\n" + firstDriveAddress + "  144d  a824  010802  nvme  0")
	s.run(s.command("bin/cyborg-dbsync", "upgrade"))
	s.start("bin/cyborg-conductor")
	s.start("bin/cyborg-conductor")
	testutil.Eventually(s, waitLimit, "two conductors", func() bool { return strings.Count(s.read("log"), "service is ready") == 2 })
	s.startAgent()

	testutil.Eventually(s, waitLimit, "the first erase", func() bool {
		s.runPeriod()
		return len(s.query("SELECT 1 FROM devices d JOIN deployables p ON p.device_id = d.id JOIN go_cyborg_erase_records"+
			" WHERE d.type = 'NVME' AND d.device_state = 'available' AND p.rp_uuid IS NOT NULL")) > 0
	})

	return s
}

// startAgent returns after the first period. The agent then waits for [site.runPeriod].
func (s *site) startAgent() {
	cfg, err := config.FromText(config.Facts{Hostname: s.name, FQDN: s.name, Program: "cyborg-agent"}, s.read("cyborg.conf"))
	testutil.Must(s, err)

	bus, err := messaging.OpenBus(cfg)
	testutil.Must(s, err)

	drives := &simhost.Host{}
	testutil.Must(s, drives.Plug(firstDriveAddress, nvmesim.Config{Serial: "S1", Model: "simulated", SanitizeCrypto: true, NamespaceSize: 256 << 10}))

	ctx, cancel := context.WithCancel(context.Background())
	pause := func(err error) {
		select {
		case s.ended <- err:
		case <-ctx.Done():
		}

		select {
		case <-s.proceed:
		case <-ctx.Done():
		}
	}

	countReports := func(ctx context.Context, call rpc.CallInfo, next func(context.Context) error) error {
		if call.Method == "report_data" {
			s.reports.Add(1)
		}
		return next(ctx)
	}

	e := agentcmd.Embedding{
		Assembly: agentcmd.Assembly{
			Config:  cfg,
			Options: drivers.OptionsOf(cfg),
			Agent:   agent.Config{Logger: slog.New(slog.NewTextHandler(&s.agentLog, nil)), Interval: 10 * time.Millisecond, Reported: pause},
		},
		Bus:     bus,
		Connect: agent.ConnectConfig{Interceptors: []rpc.Interceptor{countReports}},
	}

	var running sync.WaitGroup
	running.Go(func() {
		if err := (agentcmd.Daemon{Sysfs: s.path("sys"), Drives: drives}).RunEmbedded(ctx, e); err != nil && ctx.Err() == nil {
			pause(err)
		}
	})
	s.Cleanup(func() {
		cancel()
		running.Wait()
		testutil.Must(s, bus.Close(context.Background()))
	})

	testutil.Must(s, <-s.ended)
}

func (s *site) runPeriod() (isQuiet bool) {
	s.Helper()
	reports := s.reports.Load()
	s.proceed <- struct{}{}
	testutil.Must(s, <-s.ended)
	return s.reports.Load() == reports
}

// awaitQuietPeriod runs periods until one is quiet.
func (s *site) awaitQuietPeriod() {
	s.Helper()

	for range 10 {
		if s.runPeriod() {
			return
		}
	}

	s.Fatalf("no period is quiet:\n%s\n%s", strings.Join(s.describe(), "\n"), &s.agentLog)
}

func (s *site) providerPath(address string) string {
	return "/resource_providers/" + reconcile.ProviderUUID(s.name+"_"+address)
}

func (s *site) send(method, path string, body any) map[string]any {
	s.Helper()
	status, answer := s.stack.Placement(method, path, body)
	if status >= http.StatusMultipleChoices {
		s.Fatalf("%s %s: Placement answered %d %v, want success", method, path, status, answer)
	}
	return answer
}

// put replaces the inventories or the traits of a provider.
func (s *site) put(address, part string, value any) {
	s.Helper()
	generation := s.send(http.MethodGet, s.providerPath(address), nil)["generation"]
	s.send(http.MethodPut, s.providerPath(address)+"/"+part, map[string]any{"resource_provider_generation": generation, part: value})
}

// query returns the values of one column.
func (s *site) query(statement string) (values []string) {
	s.Helper()

	rows, err := s.db.Query(statement)
	testutil.Must(s, err)
	defer rows.Close()

	for rows.Next() {
		var value string
		testutil.Must(s, rows.Scan(&value))
		values = append(values, value)
	}

	testutil.Must(s, rows.Err())
	return values
}

// describe lists the rows and providers without the values that differ between sites.
func (s *site) describe() (lines []string) {
	const deployables = "devices d JOIN deployables p ON p.device_id = d.id"
	for columns, from := range map[string]string{
		"'device', p.name, d.type, d.model, d.status, d.device_state, p.num_accelerators, p.rp_uuid IS NULL": deployables,

		"'attribute', p.name, a.`key`, a.value":     deployables + " JOIN attributes a ON a.deployable_id = p.id",
		"'handle', p.name, h.attach_info, h.in_use": deployables + " JOIN attach_handles h ON h.deployable_id = p.id",
		"'topology', topology":                      "go_cyborg_topologies",
		"'hardware', has_unusable":                  "go_cyborg_hardware",
		"'drive state'":                             "go_cyborg_drive_states",
		"'host', stale_at IS NULL, suspended":       "go_cyborg_hosts",
		"'withholding', units":                      "go_cyborg_withholdings",
	} {
		lines = append(lines, s.query("SELECT CONCAT_WS(' ', "+columns+") FROM "+from)...)
	}

	providers := s.stack.Providers()
	for name := range providers {
		if p, _ := providers[name].(map[string]any); strings.HasPrefix(name, s.name+"_") {
			lines = append(lines, fmt.Sprintln("provider", name, p["inventories"], p["traits"]))
		}
	}

	for i := range lines {
		lines[i] = strings.ReplaceAll(lines[i], s.name, "HOST")
	}

	slices.Sort(lines)
	return lines
}
