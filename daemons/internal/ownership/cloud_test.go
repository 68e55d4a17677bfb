package ownership_test

import (
	"cmp"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/gophercloud/gophercloud/v2"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/nova"
	"github.com/go-cyborg/cyborg/daemons/internal/ownership"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/reconcile/placement"
	"github.com/go-cyborg/cyborg/reconcile/placement/memory"
)

const host, class, tenant = "cn1", "FPGA", "tenant"

// deletedServer is a server that Nova lists with deleted=true.
type deletedServer struct {
	ID      string    `json:"id"`
	Status  string    `json:"status"`
	Created time.Time `json:"created"`
	updated time.Time
	vmState string
}

// cloud is a database, a Placement and Nova's server listing, in simulated time.
type cloud struct {
	*testing.T
	cfg       ownership.Config
	tracker   *ownership.Tracker
	file      string
	db        *sql.DB
	placement *memory.Placement
	profile   int64
	deleted   []deletedServer
	fail      func(*http.Request) (status int) // a nonzero status replaces the response
	requests  []time.Time                      // to Nova and Placement
	log       strings.Builder
	orphans   int
}

func withCloud(t *testing.T, test func(*cloud)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := &cloud{T: t, placement: &memory.Placement{}, file: filepath.Join(t.TempDir(), "cyborg.sqlite")}
		c.cfg = ownership.Config{
			Store:     c.openStore(),
			Placement: placement.NewNoAuth("http://placement.invalid", c.newClient(memory.New(c.placement)), placement.Config{}),
			Servers: nova.New(&gophercloud.ServiceClient{
				ProviderClient: &gophercloud.ProviderClient{HTTPClient: *c.newClient(http.HandlerFunc(c.listDeleted))}, Endpoint: "http://nova.invalid/",
			}),
			Logger: slog.New(slog.NewTextHandler(&c.log, nil)), Orphaned: func(n int) { c.orphans = n },
		}
		c.ok(c.cfg.Store.Upgrade(t.Context(), ""))
		profile, err := c.cfg.Store.CreateProfile(t.Context(), store.Profile{Name: "p", Groups: []arq.Group{{{Key: "resources:" + class, Value: "1"}}}})
		c.ok(err)
		c.profile = profile.ID
		c.db, err = sql.Open("sqlite", c.file)
		c.ok(err)
		defer c.db.Close()
		_, err = c.placement.CreateProvider("", host, "")
		c.ok(err)
		c.restart()
		test(c)
	})
}

func (c *cloud) ok(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cloud) exec(query string, args ...any) {
	c.Helper()
	_, err := c.db.ExecContext(c.Context(), query, args...)
	c.ok(err)
}

func (c *cloud) openStore() *store.Store {
	s, err := store.Connect(c.Context(), store.Config{URL: "sqlite:///" + c.file, Unsynced: true})
	c.ok(err)
	c.Cleanup(func() { c.ok(s.Close()) })
	return s
}

func (c *cloud) restart() { c.tracker = ownership.New(c.cfg) }

func (c *cloud) newClient(next http.Handler) *http.Client {
	return memory.Client(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.requests = append(c.requests, time.Now())
		if c.fail != nil {
			if status := c.fail(r); status != 0 {
				w.WriteHeader(status)
				return
			}
		}
		next.ServeHTTP(w, r)
	}))
}

// failPath answers the requests whose path contains part with a status.
func (c *cloud) failPath(part string, status int) {
	c.fail = func(r *http.Request) int {
		if strings.Contains(r.URL.Path, part) {
			return status
		}
		return 0
	}
}

func (s deletedServer) matches(q url.Values) bool {
	since, _ := time.Parse(time.RFC3339, q.Get("changes-since"))
	return cmp.Or(q.Get("uuid"), s.ID) == s.ID && cmp.Or(q.Get("vm_state"), s.vmState) == s.vmState && !s.updated.Before(since)
}

func (c *cloud) listDeleted(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	servers := slices.DeleteFunc(slices.Clone(c.deleted), func(s deletedServer) bool { return !s.matches(q) })
	servers = servers[slices.IndexFunc(servers, func(s deletedServer) bool { return s.ID == q.Get("marker") })+1:]
	body := map[string]any{"servers": servers}
	if limit, err := strconv.Atoi(q.Get("limit")); err == nil && len(servers) >= limit {
		body = map[string]any{"servers": servers[:limit], "servers_links": []map[string]string{{"rel": "next"}}}
	}
	c.ok(json.NewEncoder(w).Encode(body))
}

func providerOf(device int) string { return reconcile.ProviderUUID(fmt.Sprint(host, "_", device)) }

func (c *cloud) report(devices, units int) { c.reportTo(c.placement, devices, units) }

func (c *cloud) reportTo(target reconcile.Placement, devices, units int) {
	want := make([]reconcile.Device, devices)
	for i := range want {
		p := reconcile.Deployable{Name: fmt.Sprint(host, "_", i), NumAccelerators: units, Attributes: []reconcile.Attribute{{Key: "rc", Value: class}}}
		for unit := range units {
			p.Handles = append(p.Handles, reconcile.Handle{
				Type: arq.HandlePCI, Info: fmt.Sprintf(`{"domain": "%04x", "bus": "%02x", "device": "00", "function": "0"}`, i, unit),
			})
		}
		want[i] = reconcile.Device{
			Type: "FPGA", Vendor: "8086", Model: "m", ControlPath: reconcile.ControlPath{Type: "PCI", Info: p.Handles[0].Info}, Deployables: []reconcile.Deployable{p},
		}
	}
	result, err := (&reconcile.Runner{Store: c.cfg.Store, Placement: target, KeepProviders: true}).Run(c.Context(), host, want)
	if err != nil || len(result.Problems) > 0 {
		c.Fatal(err, result.Problems)
	}
}

func (c *cloud) allocate(instance, provider string) {
	c.ok(c.placement.PutAllocations(instance, nil, memory.Consumer{Project: tenant, Allocations: map[string]map[string]int{provider: {class: 1}}}))
}

// bind binds a new ARQ to the first device, for a new instance without an allocation.
func (c *cloud) bind(project string, pin arq.Pin) arq.Request {
	created, err := c.cfg.Store.CreateARQs(c.Context(), []arq.New{{ProfileID: c.profile}})
	c.ok(err)
	q, err := c.cfg.Store.Begin(c.Context(), arq.Bind{
		UUID: created[0].UUID, Hostname: host, DeviceRPUUID: providerOf(0), InstanceUUID: uuid.NewString(), ProjectID: project, Pin: pin,
	})
	c.ok(err)
	return q
}

func (c *cloud) deleteServer(id string) {
	c.deleted = append(c.deleted, deletedServer{ID: id, Status: "DELETED", updated: time.Now()})
}

// sweep runs a sweep at each of the next n full minutes.
func (c *cloud) sweep(n int) (err error) {
	for range n {
		<-time.After(time.Until(time.Now().Truncate(time.Minute).Add(time.Minute)))
		err = errors.Join(err, c.tracker.Sweep(c.Context()))
	}
	return err
}

func (c *cloud) wantARQs(want int) {
	c.Helper()
	if all, err := c.cfg.Store.Bindings(c.Context(), store.BindingFilter{}); err != nil || len(all) != want {
		c.Fatalf("%d ARQs, %v; want %d", len(all), err, want)
	}
}

func (c *cloud) wantReserved(device, want int) {
	c.Helper()
	if got, _, err := c.placement.Inventories(providerOf(device)); err != nil || got[class].Reserved != want {
		c.Fatalf("inventory %+v, %v; want %d reserved", got, err, want)
	}
}

func (c *cloud) setReserved(device, reserved int) {
	r, err := c.cfg.Placement.Reservation(c.Context(), providerOf(device), class)
	c.ok(errors.Join(err, c.cfg.Placement.SetReserved(c.Context(), r, reserved)))
}

func (c *cloud) wantLogged(text string, want int) {
	c.Helper()
	if got := strings.Count(c.log.String(), text); got != want {
		c.Errorf("%q was logged %d times, want %d:\n%s", text, got, want, c.log.String())
	}
}
