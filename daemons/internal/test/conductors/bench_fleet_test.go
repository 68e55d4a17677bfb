//go:build integration

package conductors_test

import (
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/daemons/internal/openstack/nova/novasim"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/test/peerstack"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
	"github.com/go-cyborg/cyborg/internal/benchreport"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/reconcile/placement"
	"github.com/go-cyborg/cyborg/reconcile/placement/memory"
)

const hostPrefix = "compute-"

// benchFleet is a conductor and the agents of hosts that are 90 % allocated.
type benchFleet struct {
	t           *testing.T
	hosts       []string // those that have an agent
	storedHosts int
	groups      []*steppedAgents
	servers     []benchServer
	db          *sql.DB
	nova        *novasim.Nova
	// allocate stores a server's allocations in Placement.
	allocate func(benchServer) error
	// prepareRound runs before each measured round, and does not count as its time.
	prepareRound func()

	// trees counts the readings of a host's providers. It stays 0 with the real Placement.
	trees atomic.Int64

	conductorLog testutil.Buffer

	conductorPID, databasePID, brokerPID int
	servicePIDs                          []int // conductor, database and broker
	placementPIDs                        []int // empty for the in-memory Placement
}

func newBenchFleet(t *testing.T, size int) *benchFleet {
	if benchreport.IsShort() {
		size = max(size/100, hostsPerFullHost)
	}

	f := &benchFleet{t: t, storedHosts: size, nova: testcloud.NewNova(), prepareRound: func() {}}
	for i := range size {
		f.hosts = append(f.hosts, fmt.Sprintf("%s%05d", hostPrefix, i))
	}

	return f
}

// start stores the hosts and their servers, starts the services and warms them up. Placement must have the root providers.
// The configuration must connect the conductor to it.
func (f *benchFleet) start(database benchDatabase, providers reconcile.Placement, config string) {
	t := f.t
	bus, sysfs := peerstack.Vhost(t), t.TempDir()
	writeHostTree(t, sysfs, 0)
	for range min(agentGroups, len(f.hosts)) {
		f.groups = append(f.groups, newSteppedAgents(t, bus, sysfs))
	}
	f.db = database.db
	f.storeHosts(database.url, providers)

	config = fmt.Sprintf("connection = %s\n[DEFAULT]\nhost = controller\n[nova]\nauth_type = none\nendpoint_override = %s/v2.1\n%s",
		database.url, serveHTTP(t, f.nova), config)
	f.conductorPID, _ = startConductorProgram(t, peerstack.ConfigFile(t, host, bus, config), &f.conductorLog)
	f.servicePIDs = append(findServers(t, f.db), f.conductorPID)
	f.databasePID = f.servicePIDs[0]
	f.brokerPID = f.servicePIDs[1]
	for i, host := range f.hosts {
		f.groupOf(i).add(host)
	}

	f.warmUp()
}

// warmUp runs at least warmUpPeriods rounds, and ends with a quiet one. On a slow machine, a large fleet's first rounds
// take so long that hosts become stale, and those hosts need further reports.
func (f *benchFleet) warmUp() {
	// Complete periods are spread unevenly, but at least one round of a cycle is at or below the mean.
	const maxRounds = warmUpPeriods + periodsPerCycle
	maxCalls := float64(len(f.hosts) * maxCallsPerPeriod)

	for round := 1; round <= maxRounds; round++ {
		if round > warmUpPeriods {
			for _, group := range f.groups {
				group.extraWarmUpRounds++
			}
		}

		callsBefore := f.countCalls()
		seconds := runRound(f.t, f.groups)
		calls := f.countCalls() - callsBefore
		f.t.Logf("warm-up round %d: %.0f calls in %.0f s", round, calls, seconds)

		if round >= warmUpPeriods && calls <= maxCalls {
			return
		}
	}

	f.t.Fatalf("the hosts are not quiet after %d rounds; want a round with at most %.0f calls", maxRounds, maxCalls)
}

func (f *benchFleet) groupOf(hostIndex int) *steppedAgents { return f.groups[hostIndex%len(f.groups)] }

func serveHTTP(t *testing.T, handler http.Handler) (url string) {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

// realFleet is a fleet on the real Placement and Keystone.
type realFleet struct {
	*benchFleet
	placement   *placement.Client
	placementDB *sql.DB
}

func startRealFleet(t *testing.T, size int) realFleet {
	s := peerstack.New(t, peerstack.Config{})
	f := newBenchFleet(t, size)
	f.placementPIDs = []int{s.PlacementPID()}

	for _, host := range f.hosts {
		s.AddHost(host)
	}

	token := s.Token("cyborg", "service")
	f.allocate = func(server benchServer) error {
		allocations := map[string]any{}
		for provider, resources := range server.listAllocations() {
			allocations[provider] = map[string]any{"resources": resources}
		}

		body := map[string]any{"allocations": allocations, "project_id": server.project, "user_id": benchUser, "consumer_generation": nil}
		status, _, answer := s.Call(token, http.MethodPut, s.URL("placement")+"/allocations/"+server.id, body, "OpenStack-API-Version", "placement 1.30")
		if status != http.StatusNoContent {
			return fmt.Errorf("allocate on %s: %d %v", server.host, status, answer)
		}

		return nil
	}

	client := &http.Client{Transport: tokenTransport{s.HTTP.Transport, token}}
	config := s.Auth("placement", "cyborg") + "\nendpoint_override = " + s.URL("placement") + "\n[conductor]\nsweep_interval = 3600\n"
	providers := placement.NewNoAuth(s.URL("placement"), client, placement.Config{Timeout: time.Minute})
	f.start(newBenchDatabase(t), providers, config)

	return realFleet{f, providers, s.MySQL(s.Name + "_placement")}
}

// tokenTransport adds a Keystone token to each request.
type tokenTransport struct {
	next  http.RoundTripper
	token string
}

func (t tokenTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("X-Auth-Token", t.token)
	return t.next.RoundTrip(r)
}

// memoryFleet is a fleet on the in-memory Placement.
type memoryFleet struct {
	*benchFleet
	placement *memory.Placement
}

func startMemoryFleet(t *testing.T, database benchDatabase, size int) memoryFleet {
	handler := memory.New(nil)
	f := memoryFleet{newBenchFleet(t, size), handler.Placement}
	for _, host := range f.hosts {
		_, err := f.placement.CreateProvider("", host, "")
		testutil.Must(t, err)
	}

	f.allocate = func(s benchServer) error {
		return f.placement.PutAllocations(s.id, nil, memory.Consumer{Project: s.project, User: benchUser, Allocations: s.listAllocations()})
	}

	f.start(database, f.placement, "[placement]\nauth_type = none\nendpoint_override = "+serveHTTP(t, countTrees(handler, &f.trees))+"\n")
	return f
}

// multiply adds copies of all hosts to Placement, Nova and the database. They have no agents, so they become stale after five minutes.
func (f memoryFleet) multiply(factor int) {
	rows := testutil.ReadHostRows(f.t, f.db, "mysql")
	for n := 1; n < factor; n++ {
		prefix := fmt.Sprint("rack", n, "-", hostPrefix)
		providers := map[string]string{} // the UUID of a provider derives from its name
		rename := func(text string) string {
			if id, isProvider := providers[text]; isProvider {
				return id
			}
			return strings.ReplaceAll(testutil.CopyIdentifier(text, n), hostPrefix, prefix)
		}

		for _, host := range f.hosts {
			root, err := f.placement.CreateProvider("", rename(host), "")
			testutil.Must(f.t, err)
			for i := range devicesPerAgent {
				name := host + "_" + gpuAddress(i)
				original := reconcile.ProviderUUID(name)
				providers[original] = f.copyProvider(original, rename(name), root.UUID)
			}
		}

		for _, server := range f.servers {
			server.id = rename(server.id)
			server.host = rename(server.host)
			testutil.Must(f.t, f.schedule(server))
		}

		rows.InsertCopy(n, rename)
		f.storedHosts += len(f.hosts)

		_, err := f.db.Exec("UPDATE go_cyborg_hosts SET reported_at = UTC_TIMESTAMP()")
		testutil.Must(f.t, err)
	}

	rows.Analyze()
}

// copyProvider returns the UUID of the copy.
func (f memoryFleet) copyProvider(original, name, root string) string {
	inventories, _, err := f.placement.Inventories(original)
	testutil.Must(f.t, err)

	traits, _, err := f.placement.ProviderTraits(original)
	testutil.Must(f.t, err)

	created, err := f.placement.CreateProvider(reconcile.ProviderUUID(name), name, root)
	testutil.Must(f.t, err)

	generation, err := f.placement.PutInventories(created.UUID, created.Generation, inventories, true)
	testutil.Must(f.t, err)

	_, err = f.placement.PutTraits(created.UUID, generation, traits)
	testutil.Must(f.t, err)
	return created.UUID
}

// benchDatabase is a MariaDB database with the current schema.
type benchDatabase struct {
	url string
	db  *sql.DB
}

// newBenchDatabase creates a database on the server of the integration tests.
func newBenchDatabase(t *testing.T) benchDatabase {
	s := &peerstack.Stack{T: t, Name: "cyborg_test_" + uuid.NewString()[:8]}
	s.CreateDatabase("cyborg")
	url := s.DatabaseURL("cyborg")
	upgradeSchema(t, url)
	return benchDatabase{url: url, db: s.MySQL(s.Name + "_cyborg")}
}

func upgradeSchema(t *testing.T, url string) {
	t.Helper()
	schema, err := store.Connect(t.Context(), store.Config{URL: url})
	testutil.Must(t, err)
	testutil.Must(t, errors.Join(schema.Upgrade(t.Context(), store.Head), schema.Close()))
}
