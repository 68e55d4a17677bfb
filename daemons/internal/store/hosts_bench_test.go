package store_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/reconcile/reconciletest"
)

const (
	benchDevices  = 8   // devices per host
	benchReporter = 10  // hosts whose reports are measured
	benchReports  = 200 // reports per round
	benchRounds   = 7
	benchRatio    = 1.3
)

// cloud is a database with the devices of many hosts, some of which report.
type cloud struct {
	*store.Store
	reporters []reporting
	times     []time.Duration // duration of one report in each round
	cpu       []time.Duration // server CPU per report, by round
}

type reporting struct {
	*reconcile.Runner
	host    string
	devices []reconcile.Device
}

// TestHostsBench prints what an unchanged report costs with 100 and with 1,000 hosts stored, on a MariaDB server of its
// own. bench/store/report calls it for make bench.
func TestHostsBench(t *testing.T) {
	if os.Getenv("CYBORG_BENCH") == "" {
		t.Skip("CYBORG_BENCH is not set")
	}
	server := ownMariaDB(t)
	socket := strings.TrimSuffix(strings.TrimPrefix(server.dsn, "root@unix("), ")/mysql")
	sizes := []int{100, 1000}
	var clouds []*cloud
	for _, hosts := range sizes {
		clouds = append(clouds, newCloud(t, freshDatabase(t, "mysql://root@/mysql?unix_socket="+socket), hosts))
	}
	for round := range benchRounds + 1 {
		for _, c := range clouds {
			cpu, start := serverCPU(t, server), time.Now()
			for i := range benchReports {
				c.reporters[i%benchReporter].report(t)
			}
			if round > 0 { // the first one warms up
				c.times = append(c.times, time.Since(start)/benchReports)
				c.cpu = append(c.cpu, (serverCPU(t, server)-cpu)/benchReports)
			}
		}
	}
	fmt.Printf("## Database: an unchanged report of %d devices as the number of hosts grows, on MariaDB\n\n", benchDevices)
	fmt.Printf("Medians of %d alternating rounds of %d reports.\n\n| hosts stored | report | database CPU |\n|---|---|---|\n", benchRounds, benchReports)
	for i, c := range clouds {
		fmt.Printf("| %d | %s | %s |\n", sizes[i], milliseconds(median(c.times)), milliseconds(median(c.cpu)))
	}
	spent, cpu := ratio(clouds, func(c *cloud) []time.Duration { return c.times }), ratio(clouds, func(c *cloud) []time.Duration { return c.cpu })
	fmt.Printf("\nTen times the hosts cost %.2f times the time and %.2f times the CPU. Target: at most %.1f of both.\n", spent, cpu, benchRatio)
	if spent > benchRatio || cpu > benchRatio {
		t.Error("the cost ratio exceeds the limit")
	}
}

// newCloud stores the devices of the given number of hosts. Each reporting host has its own Placement.
func newCloud(t *testing.T, url string, hosts int) *cloud {
	t.Helper()
	upgrade(t, connect(t, url))
	c := &cloud{Store: opener(url)(t, nil)}
	for i := range hosts {
		host := fmt.Sprintf("compute-%04d.example.org", i)
		if i%(hosts/benchReporter) == 0 {
			placement := &reconciletest.Placement{}
			if _, err := placement.CreateProvider("", host, ""); err != nil {
				t.Fatal(err)
			}
			r := reporting{&reconcile.Runner{Store: c.Store, Placement: placement}, host, benchReport(host)}
			r.report(t)
			c.reporters = append(c.reporters, r)
			continue
		}
		ds, err := c.Insert(t.Context(), host, benchReport(host))
		if err != nil {
			t.Fatal(err)
		}
		claims := make([]reconcile.Claim, len(ds))
		for j, d := range ds {
			claims[j] = reconcile.Claim{ID: d.Deployables[0].ID, Offer: uuid.NewString()}
		}
		if _, err := c.Offer(t.Context(), claims); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := c.Raw().Exec("ANALYZE TABLE devices, controlpath_ids, deployables, attributes, attach_handles"); err != nil {
		t.Fatal(err)
	}
	return c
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

// report makes an agent's reads and then its report.
func (r reporting) report(t *testing.T) {
	t.Helper()
	ctx := context.Background()
	s := r.Store.(*store.Store)
	_, err1 := s.DevicesByHostname(ctx, r.host)
	_, err2 := s.ControlpathIDsByHostname(ctx, r.host)
	_, err3 := s.DeployablesByHostname(ctx, r.host)
	_, err4 := s.AttachHandlesByHostname(ctx, r.host)
	_, err5 := s.ReferencedAttachHandlesByHostname(ctx, r.host)
	result, err := r.Run(ctx, r.host, r.devices)
	if err := errors.Join(err1, err2, err3, err4, err5, err); err != nil || len(result.Problems) > 0 {
		t.Fatalf("%v, %v", result.Problems, err)
	}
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

func median(ds []time.Duration) time.Duration { return slices.Sorted(slices.Values(ds))[len(ds)/2] }

// ratio divides the second cloud's result by the first cloud's in each round, and returns the median.
func ratio(clouds []*cloud, of func(*cloud) []time.Duration) float64 {
	small, large := of(clouds[0]), of(clouds[1])
	ratios := make([]float64, len(small))
	for i := range ratios {
		ratios[i] = float64(large[i]) / float64(max(small[i], 1))
	}
	slices.Sort(ratios)
	return ratios[len(ratios)/2]
}

func milliseconds(d time.Duration) string {
	return fmt.Sprintf("%.2f ms", float64(d)/float64(time.Millisecond))
}
