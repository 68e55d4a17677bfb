package testcloud

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/go-cyborg/cyborg/client"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/nova/novasim"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/store/simclock"
	"github.com/go-cyborg/cyborg/daemons/internal/store/storetest"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
	placementmemory "github.com/go-cyborg/cyborg/reconcile/placement/memory"
	"github.com/go-cyborg/cyborg/rpc/memory"
)

// Options configures a [Cloud]. The zero value starts one conductor and one API.
type Options struct {
	// Config is appended to the cyborg.conf of the conductors, the API and cyborg-manage.
	Config string
	// AsShipped starts from the controllers' options of the installation page, and runs every job at its shipped period.
	// Otherwise the connection checks, the reload of the policy and count-units run at the start and then every ten minutes.
	AsShipped bool
	// CountsUnits runs count-units at its shipped period. A test of the gauges, the history of problems or the warning about
	// an overdue erase needs it.
	CountsUnits bool
	// WithoutNova omits [nova] from cyborg.conf.
	WithoutNova bool
	// WithoutExtensions creates a database that has only the tables of Python Cyborg.
	WithoutExtensions bool
	// Conductor and API configure the first two processes.
	Conductor, API ProcessOptions
	// Seed determines the jitter of periodic jobs.
	Seed uint64
	// DatabaseURL names an empty database on a server, which replaces SQLite. The server's clock is not simulated, so leases
	// and hosts do not expire. The rig therefore omits its final check. Cloud.DB is nil, and backups are not available.
	// The default is a new database on the server that [ServerVariable] selects, if it is set.
	DatabaseURL string
}

// ServerVariable is the environment variable that moves all clouds from SQLite to a database server. Its value is the name of
// the variable with that server's URL, such as CYBORG_TEST_POSTGRES_URL.
const ServerVariable = "CYBORG_TEST_CLOUD_SERVER"

// Cloud is a simulated deployment. Its methods fail the test on unexpected errors.
type Cloud struct {
	*testing.T
	// Store and DB are the test's own connections. Outages do not affect them.
	Store *store.Store
	DB    *sql.DB
	// Placement and Nova hold the state of those services. Outages do not affect direct calls.
	Placement *placementmemory.Placement
	Nova      *novasim.Nova
	// PlacementAPI and NovaAPI count and disturb the requests to those services.
	PlacementAPI, NovaAPI *Endpoint
	Bus                   *memory.Bus
	// Conductor and API are the first two processes.
	Conductor, API *Process
	// Client calls API with the rights of an administrator and of Nova.
	Client *client.Client
	// Log holds the records of all processes and agents at level INFO and above.
	Log testutil.Buffer
	// Dir is the test's temporary directory, and ConfigFile its cyborg.conf.
	Dir, ConfigFile string

	options    Options
	baseConfig string // precedes the rig's connections and paths
	logger     *slog.Logger
	random     *rand.Rand
	processes  []*Process
	hosts      []*Host
	profiles   map[string]bool
	expected   []Difference
	writes     writeWatch
}

// Run runs a parallel test in a new cloud.
func Run(t *testing.T, o Options, test func(*Cloud)) {
	t.Helper()
	t.Parallel()
	Simulate(t, o, test)
}

// Simulate is like [Run], but does not mark the test as parallel. A test can call it several times.
func Simulate(t *testing.T, o Options, test func(*Cloud)) {
	t.Helper()

	debug.SetGCPercent(800) // the heap is small, so the default would spend a fifth of the time on collections

	if server := os.Getenv(ServerVariable); server != "" && o.DatabaseURL == "" {
		o.DatabaseURL = storetest.CreateDatabase(t, server)
		// Reports have the server's time, which falls behind the simulation. They must not look overdue.
		o.Config += "\n[conductor]\nagent_report_period = 86400\n"
	}

	realTime := time.Now().Round(0)
	synctest.Test(t, func(t *testing.T) {
		if o.DatabaseURL != "" {
			time.Sleep(time.Until(realTime)) // starts the simulation at the server's time
		}

		c := newCloud(t, o)
		defer c.close()

		c.Conductor, c.API = c.StartConductor(o.Conductor), c.StartAPI(o.API)
		test(c)

		if !t.Failed() && o.DatabaseURL == "" {
			c.checkAgreement()
		}
	})
}

func newCloud(t *testing.T, o Options) *Cloud {
	c := &Cloud{
		T:         t,
		Placement: &placementmemory.Placement{},
		Nova:      NewNova(),
		Bus:       memory.New(),
		Dir:       testutil.MemoryDir(t),
		options:   o,
		random:    rand.New(rand.NewPCG(o.Seed, 0)),
		profiles:  map[string]bool{},
	}

	c.logger = slog.New(slog.NewTextHandler(&c.Log, nil))
	c.PlacementAPI, c.NovaAPI = &Endpoint{handler: placementmemory.New(c.Placement)}, &Endpoint{handler: c.Nova}

	c.Client = client.NewAt(&gophercloud.ProviderClient{HTTPClient: *placementmemory.Client(http.HandlerFunc(
		func(w http.ResponseWriter, r *http.Request) { c.API.Handler.ServeHTTP(w, r) },
	))}, "http://cyborg.invalid")

	c.baseConfig = selectBaseConfig(t, o)
	c.ConfigFile = filepath.Join(c.Dir, "cyborg.conf")
	c.Must(os.WriteFile(c.ConfigFile, []byte(c.formatConfig()), 0o600))
	c.Must(os.Mkdir(c.locateEmptyConfigDir(), 0o700))

	if o.DatabaseURL == "" {
		c.createDatabase()
	} else {
		c.prepareServerDatabase()
	}

	return c
}

func (c *Cloud) formatConfig() string {
	text := c.baseConfig + "[DEFAULT]\ntransport_url = rabbit://cyborg:unused@bus.invalid/\ngraceful_shutdown_timeout = 1\nstate_path = " + c.Dir +
		"\n[database]\nsqlite_synchronous = false\nconnection = " + c.databaseURL() +
		"\n[placement]\nauth_type = none\nendpoint_override = http://" + placementHost + "\n"

	if !c.options.WithoutNova {
		text += "[nova]\nauth_type = none\nendpoint_override = http://" + novaHost + novaPrefix + "\n"
	}

	return text + c.formatPolicyPaths() + c.options.Config
}

func (c *Cloud) databaseFile() string { return filepath.Join(c.Dir, "cyborg.sqlite") }

func (c *Cloud) databaseURL() string {
	return cmp.Or(c.options.DatabaseURL, "sqlite:///"+c.databaseFile())
}

// emptyDatabase is the content of a migrated database. Copying it is much faster than running the migrations.
var emptyDatabase = sync.OnceValues(func() (content []byte, err error) {
	dir, err := os.MkdirTemp("", "testcloud-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()

	file := filepath.Join(dir, "cyborg.sqlite")
	db, err := store.Connect(context.Background(), store.Config{URL: "sqlite:///" + file, Unsynced: true})
	if err != nil {
		return nil, err
	}

	if err := errors.Join(db.Upgrade(context.Background(), ""), db.Close()); err != nil {
		return nil, err
	}

	return os.ReadFile(file)
})

func (c *Cloud) createDatabase() {
	content, err := emptyDatabase()
	c.Must(err)

	c.Must(os.WriteFile(c.databaseFile(), content, 0o600))
	c.DB, err = sql.Open("sqlite", c.databaseFile()+"?_pragma=busy_timeout(10000)&_pragma=synchronous(off)")
	c.Must(err)

	c.Must(simclock.Check(c.Context(), c.DB))

	if c.options.WithoutExtensions {
		var drops string
		c.Must(c.DB.QueryRowContext(c.Context(), "SELECT group_concat('DROP TABLE ' || name, ';') FROM sqlite_master"+
			" WHERE type = 'table' AND name LIKE 'go_cyborg_%'").Scan(&drops))
		c.Exec(drops)
	}

	c.Store, err = store.Connect(c.Context(), store.Config{URL: c.databaseURL(), Unsynced: true})
	c.Must(err)
}

func (c *Cloud) prepareServerDatabase() {
	var err error
	c.Store, err = store.Connect(c.Context(), store.Config{URL: c.databaseURL()})
	c.Must(err)
	c.Must(c.Store.Upgrade(c.Context(), store.Head))
}

func (c *Cloud) close() {
	if c.Failed() || (testing.Verbose() && os.Getenv("CYBORG_TEST_LOG") != "") {
		c.Logf("log of the services:\n%s", &c.Log)
	}

	for _, h := range c.hosts {
		h.StopAgent()
		for _, violation := range h.Drives.Wrong() {
			c.Errorf("host %s: %s", h.Name, violation)
		}
	}

	for _, p := range c.processes {
		p.Stop()
	}

	if c.DB != nil {
		c.Must(c.DB.Close())
	}

	c.Must(c.Store.Close())
}

// Must ends the test if err is not nil.
func (c *Cloud) Must(err error) {
	c.Helper()
	testutil.Must(c.T, err)
}

// Exec runs SQL statements, as a Python service or an operator would.
func (c *Cloud) Exec(statements string, args ...any) {
	c.Helper()
	if c.DB == nil {
		c.Fatal("this test needs SQLite; omit it from the tests that .ci/integration runs on a database server")
	}
	_, err := c.DB.ExecContext(c.Context(), statements, args...)
	c.Must(err)
}

// Pass lets simulated time pass, and then waits until all work that is due has been done.
func (*Cloud) Pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (c *Cloud) locateEmptyConfigDir() string { return filepath.Join(c.Dir, "empty.conf.d") }
