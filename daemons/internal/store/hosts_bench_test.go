package store_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jmoiron/sqlx"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/internal/benchreport"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/reconcile/reconciletest"
)

const (
	benchDevices     = 8  // devices per host
	benchActiveHosts = 10 // hosts whose reports and binds are measured
	benchMaxRatio    = 1.3
)

// TestHostsBench prints, for docs/benchmarks.md, how reports and binds depend on the number of stored hosts. It uses a
// MariaDB server of its own.
func TestHostsBench(t *testing.T) {
	if os.Getenv("CYBORG_BENCH") == "" {
		t.Skip("CYBORG_BENCH is not set: make bench sets it")
	}
	sizes, rounds, repeats := [2]int{1000, 10000}, 7, 50
	if benchreport.IsShort() {
		sizes, rounds, repeats = [2]int{20, 200}, 1, 20
	}
	server := mariaDBWith(t, "--innodb-buffer-pool-size=1G", "--innodb-log-file-size=512M")
	var clouds [2][]*activeHost
	for i, hosts := range sizes {
		clouds[i] = newCloud(t, server, hosts)
	}
	fmt.Printf(`## Database cost as the number of hosts grows

Each host has %d devices, a PCI topology and one bound ARQ, on MariaDB. A report includes the agent's reads, the conflict check
and the record of the report. A bind includes its unbind. Figures are medians of %d alternating rounds of %d operations.
`, benchDevices, rounds, repeats)
	fmt.Println(benchreport.Header("operation", "hosts stored", "time", "database CPU"))
	for _, op := range []struct {
		name string
		run  func(*activeHost, *testing.T)
	}{{"unchanged report", (*activeHost).report}, {"bind", (*activeHost).bindAndUnbind}} {
		var seconds, cpu [2][]float64
		for round := range rounds {
			for _, i := range []int{round % 2, 1 - round%2} {
				used, start := serverCPU(t, server), time.Now()
				for n := range repeats {
					op.run(clouds[i][n%benchActiveHosts], t)
				}
				seconds[i] = append(seconds[i], time.Since(start).Seconds()/float64(repeats))
				cpu[i] = append(cpu[i], (serverCPU(t, server)-used).Seconds()/float64(repeats))
			}
		}
		for i, hosts := range sizes {
			fmt.Println(benchreport.Row(op.name, benchreport.Count(hosts),
				benchreport.Format(benchreport.Median(seconds[i]), "s"), benchreport.Format(benchreport.Median(cpu[i]), "s")))
		}
		name := fmt.Sprintf("%s, %s ÷ %s hosts stored: ", op.name, benchreport.Count(sizes[1]), benchreport.Count(sizes[0]))
		fmt.Println(benchreport.AtMost(name+"time", benchreport.MedianRatio(seconds[1], seconds[0]), benchMaxRatio))
		fmt.Println(benchreport.AtMost(name+"database CPU", benchreport.MedianRatio(cpu[1], cpu[0]), benchMaxRatio))
	}
}

// newCloud stores the given number of hosts and returns the active ones.
func newCloud(t *testing.T, server *ownServer, hosts int) (active []*activeHost) {
	t.Helper()
	name := fmt.Sprint("cloud", hosts)
	bulk := sqlx.MustOpen(server.driver, server.dsn) // unlike the store's connections, it has no response timeout
	defer bulk.Close()
	bulk.SetMaxOpenConns(1)
	bulk.MustExec("CREATE DATABASE " + name)
	bulk.MustExec("USE " + name)
	url := "mysql://root@/" + name + "?unix_socket=" + strings.TrimSuffix(strings.TrimPrefix(server.dsn, "root@unix("), ")/mysql")
	upgrade(t, connect(t, url))
	s := opener(url)(t, nil)
	profile, err := s.CreateProfile(t.Context(), store.Profile{Name: "bench", Groups: []arq.Group{{{Key: "resources:CUSTOM_GPU", Value: "1"}}}})
	if err != nil {
		t.Fatal(err)
	}
	for i := range benchActiveHosts {
		active = append(active, newActiveHost(t, s, fmt.Sprintf("compute-%d.example.org", i), profile.ID))
	}
	for _, table := range []string{
		"devices", "controlpath_ids", "deployables", "attributes", "attach_handles", "extended_accelerator_requests",
		"go_cyborg_topologies", "go_cyborg_hosts", "go_cyborg_assignments",
	} {
		copyHostRows(t, bulk, table, hosts/benchActiveHosts-1)
	}
	return active
}

// copyHostRows multiplies the rows of a table inside the server, which is much faster than reporting every host. Each
// copy gets its own IDs, UUIDs and names, and refers to the same copy of the other tables.
func copyHostRows(t *testing.T, db *sqlx.DB, table string, copies int) {
	t.Helper()
	var columns []string
	err := db.Select(&columns,
		"SELECT column_name FROM information_schema.columns WHERE table_schema = DATABASE() AND table_name = ? ORDER BY ordinal_position", table)
	if err != nil {
		t.Fatal(err)
	}
	for i, c := range columns {
		switch {
		case slices.Contains([]string{"id", "device_id", "deployable_id", "cpid_id", "attach_handle_id"}, c):
			columns[i] = c + " + 1000 * n.seq"
		case strings.HasSuffix(c, "uuid"):
			columns[i] = "CONCAT(LPAD(n.seq, 8, '0'), SUBSTRING(" + c + ", 9))"
		case c == "hostname", c == "name":
			columns[i] = "CONCAT('rack', n.seq, '-', " + c + ")"
		default:
			columns[i] = "t.`" + c + "`"
		}
	}
	_, err1 := db.Exec(fmt.Sprintf("INSERT INTO %s SELECT %s FROM %[1]s t, seq_1_to_%[3]d n ORDER BY n.seq", table, strings.Join(columns, ", "), copies))
	_, err2 := db.Exec("ANALYZE TABLE " + table)
	if err := errors.Join(err1, err2); err != nil {
		t.Fatalf("copy the rows of %s: %v", table, err)
	}
}

// activeHost is a host that reports and binds. It has a Placement of its own.
type activeHost struct {
	store    *store.Store
	runner   *reconcile.Runner
	name     string
	devices  []reconcile.Device
	topology pci.Topology
	request  string // UUID of an unbound ARQ
}

func newActiveHost(t *testing.T, s *store.Store, name string, profile int64) *activeHost {
	t.Helper()
	placement := &reconciletest.Placement{}
	_, err1 := placement.CreateProvider("", name, "")
	requests, err2 := s.CreateARQs(t.Context(), []arq.New{{ProfileID: profile}, {ProfileID: profile}})
	h := &activeHost{store: s, runner: &reconcile.Runner{Store: s, Placement: placement}, name: name, devices: benchReport(name)}
	err3 := h.topology.UnmarshalJSON([]byte(`[{"functions": ["0000:01:00.0", "0000:02:00.0"], "group": ["0000:01:00.0", "0000:02:00.0"]}]`))
	if err := errors.Join(err1, err2, err3); err != nil {
		t.Fatal(err)
	}
	h.request = requests[0].UUID
	h.report(t)
	h.bind(t, requests[1].UUID, benchDevices-1)
	return h
}

// report runs the statements of an agent's periodic report.
func (h *activeHost) report(t *testing.T) {
	ctx, s := t.Context(), h.store
	_, err1 := s.DevicesByHostname(ctx, h.name)
	_, err2 := s.ControlpathIDsByHostname(ctx, h.name)
	_, err3 := s.DeployablesByHostname(ctx, h.name)
	_, err4 := s.AttachHandlesByHostname(ctx, h.name)
	_, err5 := s.ReferencedAttachHandlesByHostname(ctx, h.name)
	err6 := s.SaveTopology(ctx, h.name, h.topology)
	result, err7 := h.runner.Run(ctx, h.name, h.devices)
	usage, err8 := s.Usage(ctx, h.name)
	_, err9 := s.RecordReport(ctx, h.name, store.ReportSummary{})
	if err := errors.Join(err1, err2, err3, err4, err5, err6, err7, err8, err9); err != nil || len(result.Problems) > 0 || len(usage.Units) != benchDevices {
		t.Fatalf("problems %v, %d units, error %v", result.Problems, len(usage.Units), err)
	}
}

func (h *activeHost) bind(t *testing.T, request string, device int) {
	provider := reconcile.ProviderUUID(h.devices[device].Deployables[0].Name)
	if _, err := h.store.Begin(t.Context(), arq.Bind{UUID: request, Hostname: h.name, DeviceRPUUID: provider, InstanceUUID: uuid.NewString()}); err != nil {
		t.Fatal(err)
	}
}

func (h *activeHost) bindAndUnbind(t *testing.T) {
	h.bind(t, h.request, 0)
	if _, err := h.store.Release(t.Context(), h.request, arq.LeaveUnbind); err != nil {
		t.Fatal(err)
	}
}

func benchReport(host string) []reconcile.Device {
	ds := make([]reconcile.Device, benchDevices)
	for i := range ds {
		address := fmt.Sprintf(`{"bus": "%02x", "device": "00", "domain": "0000", "function": "0"}`, i+1)
		ds[i] = reconcile.Device{
			Type: "GPU", Vendor: "10de", Model: "m", ControlPath: reconcile.ControlPath{Type: "PCI", Info: address},
			Deployables: []reconcile.Deployable{{
				Name: fmt.Sprintf("%s_%d", host, i), NumAccelerators: 1,
				Attributes: []reconcile.Attribute{{Key: "rc", Value: "CUSTOM_GPU"}, {Key: "trait0", Value: "CUSTOM_A"}},
				Handles:    []reconcile.Handle{{Type: arq.HandlePCI, Info: address}},
			}},
		}
	}
	return ds
}

// serverCPU returns the CPU time of the server process, with a resolution of 10 ms.
func serverCPU(t *testing.T, s *ownServer) time.Duration {
	t.Helper()
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", s.process.Process.Pid))
	if err != nil {
		t.Fatal(err)
	}
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	user, err1 := strconv.Atoi(fields[11])
	system, err2 := strconv.Atoi(fields[12])
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	return time.Duration(user+system) * 10 * time.Millisecond
}
