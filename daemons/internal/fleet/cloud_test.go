package fleet_test

import (
	"database/sql"
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/fleet"
	"github.com/go-cyborg/cyborg/daemons/internal/ownership"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/reconcile/placement"
	"github.com/go-cyborg/cyborg/reconcile/placement/memory"
)

// cloud is a database and a Placement that are filled by the conductor's own code.
type cloud struct {
	*testing.T
	fleet.Reader
	db      *sql.DB
	addRoot func(host string)
	tracker *ownership.Tracker
	reports map[string][]reconcile.Device
}

func newCloud(t *testing.T) *cloud {
	t.Parallel()
	service := &memory.Placement{}
	return newCloudOn(t, placement.NewNoAuth("http://placement.invalid", memory.Client(memory.New(service)), placement.Config{}), func(host string) {
		if _, err := service.CreateProvider("", host, ""); err != nil {
			t.Fatal(err)
		}
	})
}

func newCloudOn(t *testing.T, client *placement.Client, addRoot func(string)) *cloud {
	c := &cloud{T: t, Reader: fleet.Reader{Placement: client}, addRoot: addRoot, reports: map[string][]reconcile.Device{}}
	file := filepath.Join(t.TempDir(), "cyborg.sqlite")
	var err error
	c.Store, err = store.Connect(t.Context(), store.Config{URL: "sqlite:///" + file, Unsynced: true})
	c.ok(err)
	t.Cleanup(func() { c.Store.Close() })
	c.ok(c.Store.Upgrade(t.Context(), ""))
	c.db, err = sql.Open("sqlite", file)
	c.ok(err)
	t.Cleanup(func() { c.db.Close() })
	c.tracker = ownership.New(ownership.Config{Store: c.Store, Placement: client, Logger: slog.New(slog.DiscardHandler)})
	return c
}

func (c *cloud) ok(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cloud) done(_ any, err error) {
	c.Helper()
	c.ok(err)
}

func (c *cloud) equal(subject string, got, want any) {
	c.Helper()
	if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
		c.Errorf("%s (-want +got):\n%s", subject, diff)
	}
}

type card struct {
	kind, class, trait string
	units              int
}

var (
	gpuA  = card{"GPU", "PGPU", "CUSTOM_AMPERE", 1}
	gpuB  = card{"GPU", "PGPU", "CUSTOM_BLACKWELL", 1}
	nic   = card{"NIC", "CUSTOM_NIC", "CUSTOM_VF", 4}
	fpga  = card{"FPGA", "FPGA", "CUSTOM_ARRIA", 2}
	drive = card{"NVME", "CUSTOM_NVME", "CUSTOM_FAST", 1}
)

// addHost reports a new host. Card i is on bus i, with one function per unit.
func (c *cloud) addHost(host string, cards ...card) {
	c.addRoot(host)
	for i, k := range cards {
		p := reconcile.Deployable{
			Name: fmt.Sprint(host, "_", i), NumAccelerators: k.units,
			Attributes: []reconcile.Attribute{{Key: "rc", Value: k.class}, {Key: "trait0", Value: k.trait}},
		}
		for unit := range k.units {
			p.Handles = append(p.Handles, reconcile.Handle{
				Type: arq.HandlePCI, Info: fmt.Sprintf(`{"domain": "0000", "bus": "%02x", "device": "00", "function": "%d"}`, i, unit),
			})
		}
		c.reports[host] = append(c.reports[host], reconcile.Device{
			Type: k.kind, Vendor: "10de", Model: k.trait[len("CUSTOM_"):], State: reconcile.StateAvailable,
			ControlPath: reconcile.ControlPath{Type: "PCI", Info: p.Handles[0].Info}, Deployables: []reconcile.Deployable{p},
		})
	}
	c.report(host)
}

func (c *cloud) report(host string) {
	result, err := (&reconcile.Runner{Store: c.Store, Placement: c.tracker.Publisher(), KeepProviders: true}).Run(c.Context(), host, c.reports[host])
	c.ok(err)
	c.ok(c.tracker.UpdateConflicts(c.Context(), host))
	c.done(c.Store.RecordReport(c.Context(), host, store.ReportSummary{Problems: result.Problems}))
}

func (c *cloud) overview() *fleet.Overview {
	o, err := c.Overview(c.Context())
	c.ok(err)
	return o
}

func (c *cloud) device(host string, i int) *fleet.Device {
	return c.overview().Devices(fleet.Filter{Host: host})[i]
}

func (c *cloud) addProfile(text string) store.Profile {
	groups, err := arq.ParseGroups([]byte(text))
	c.ok(err)
	p, err := c.Store.CreateProfile(c.Context(), store.Profile{Name: uuid.NewString(), Groups: groups})
	c.ok(err)
	return p
}

// allocate allocates a unit to a new instance, as the scheduler does.
func (c *cloud) allocate(host string, i int) (instance string) {
	p, instance := c.device(host, i).Providers[0], uuid.NewString()
	c.ok(c.Placement.SetAllocations(c.Context(), instance, placement.Allocations{
		ProjectID: "tenant", UserID: "user", Providers: map[string]placement.Resources{p.UUID: {p.Class: 1}},
	}))
	return instance
}

func (c *cloud) bind(host string, i int) arq.Request {
	p := c.device(host, i).Providers[0]
	created, err := c.Store.CreateARQs(c.Context(), []arq.New{{ProfileID: c.addProfile(`[{"resources:` + p.Class + `": 1}]`).ID}})
	c.ok(err)
	q, err := c.Store.Begin(c.Context(), arq.Bind{
		UUID: created[0].UUID, Hostname: host, DeviceRPUUID: p.UUID, InstanceUUID: c.allocate(host, i), ProjectID: "tenant",
	})
	if c.ok(err); q.State == arq.BindStarted {
		c.done(c.Store.Finish(c.Context(), q, arq.Outcome{Event: arq.EventStepDone}))
	}
	return q
}

func (c *cloud) setReserved(host string, i, units int) {
	p := c.device(host, i).Providers[0]
	r, err := c.Placement.Reservation(c.Context(), p.UUID, p.Class)
	c.ok(err)
	c.ok(c.Placement.SetReserved(c.Context(), r, units))
}

func (c *cloud) beginErase(host string) {
	id := c.device(host, 0).UUID
	c.ok(c.Store.DoubtDevice(c.Context(), id, "test"))
	c.ok(c.Store.BeginCleanup(c.Context(), id, host))
}
