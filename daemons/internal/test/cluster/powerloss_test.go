//go:build integration && linux

package cluster_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	agentcmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/agent"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
	"github.com/go-cyborg/cyborg/daemons/internal/store/storetest"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
	"github.com/go-cyborg/cyborg/pci/sysfs/recorded"
)

const (
	retryingBuilds = 12
	// maxBlocked is how long a dead controller may block the binds on a host.
	maxBlocked = time.Minute
	// maxTransactions covers the pools of one conductor and the API, and the dead controller's bind.
	maxTransactions = 10 + 10 + 1
)

// lockedDatabase is a database whose open transactions can be counted.
type lockedDatabase struct {
	url               string
	countTransactions func() string
}

func newPostgresDatabase(t *testing.T) lockedDatabase {
	url := storetest.CreateDatabase(t, "CYBORG_TEST_POSTGRES_URL") + "?sslmode=disable"
	return lockedDatabase{url, func() string {
		return run(t, "psql", strings.Replace(url, "+psycopg2", "", 1), "-Atc", "SELECT COUNT(*) FROM pg_stat_activity"+
			" WHERE datname = current_database() AND backend_type = 'client backend' AND state != 'idle' AND pid != pg_backend_pid()")
	}}
}

// A conductor loses power while it holds the lock of a host. The database never sees its sockets close.
func TestVanishedControllerBlocksBindsOnlyBriefly(t *testing.T) {
	galera, rabbitMQ := findClusters(t)
	for n, engine := range []string{"galera", "postgresql", "pgbouncer"} {
		t.Run(engine, func(t *testing.T) {
			var db lockedDatabase
			if engine == "galera" {
				own := createDatabase(t, galera)
				db = lockedDatabase{own.proxyURL(), func() string {
					return own.query(t, 1, "SELECT COUNT(*) FROM information_schema.innodb_trx t JOIN information_schema.processlist p"+
						" ON p.id = t.trx_mysql_thread_id WHERE p.db = DATABASE()")[0]
				}}
			} else if db = newPostgresDatabase(t); engine == "pgbouncer" {
				db.url = testutil.StartPgBouncer(t, db.url)
			}

			c := newCloud(t, transportURL(rabbitMQ, createVirtualHost(t, rabbitMQ), 1, 2, 3), db.url, quorumSettings)
			c.portOffset = 10 * n
			t.Parallel()

			checkPowerLoss(t, c, db)
		})
	}
}

func checkPowerLoss(t *testing.T, c *cloud, db lockedDatabase) {
	power := testutil.NewPowerCut(t, db.url)
	doomed, api := c.start("cyborg-conductor", "conductor-1", "[database]", "connection = "+power.URL), c.start("cyborg-api", "api-1")
	c.waitUntilReady()
	nova := startHostWithCards(c, api, 1+retryingBuilds)

	power.CutAt("UPDATE attach_handles")
	var calls sync.WaitGroup
	defer calls.Wait()
	interrupted, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	calls.Go(func() { _ = nova.boot(interrupted, nova.newGuest(0)) })
	testutil.Eventually(t, patience, "the power cut", power.IsCut)
	cutAt := time.Now()
	doomed.kill()
	c.start("cyborg-conductor", "conductor-2").waitUntilReady(t)

	bound := make(chan error, retryingBuilds)
	for n := range retryingBuilds {
		calls.Go(func() {
			bound <- retry(t.Context(), func() error {
				g := nova.newGuest(n)
				err := nova.boot(t.Context(), g)
				if err != nil {
					t.Log(err)
					nova.destroy(t.Context(), g)
				}
				return err
			})
		})
	}

	countTransactions := func() int {
		n, err := strconv.Atoi(strings.TrimSpace(db.countTransactions()))
		testutil.Must(t, err)
		return n
	}

	var counts []int
	for ; len(bound) == 0; time.Sleep(time.Second) {
		counts = append(counts, countTransactions())
	}

	for range retryingBuilds {
		testutil.Must(t, <-bound)
	}

	blocked, peak := time.Since(cutAt), slices.Max(append(counts, 0))
	t.Logf("%d other cards are bound %.0f s after the power loss; up to %d transactions were open", retryingBuilds, blocked.Seconds(), peak)
	if blocked > maxBlocked || peak > maxTransactions {
		t.Errorf("want at most %s and %d transactions", maxBlocked, maxTransactions)
	}

	testutil.Eventually(t, maxBlocked, "the end of all transactions", func() bool { return countTransactions() == 0 })
}

// startHostWithCards runs an agent in this process, because the program reads only the real PCI tree.
func startHostWithCards(c *cloud, api *daemon, cards int) *compute {
	const host = "compute-1"
	t, table := c.t, "0000:00:00.0  8086  2020  0600  -  0\n"
	for n := 1; n <= cards; n++ {
		table += fmt.Sprintf("0000:%02x:00.0  1002  740f  0302  vfio-pci  0  iommu=%[1]d\n", n)
	}

	tree, err := recorded.ParseDevices(table)
	testutil.Must(t, err)

	agent := agentcmd.Daemon{Sysfs: t.TempDir()}
	testutil.Must(t, tree.Expand(agent.Sysfs))

	_, err = c.placement.CreateProvider("", host, "")
	testutil.Must(t, err)

	config := writeConfig(t, fmt.Sprintf("[DEFAULT]\nhost = %s\nstate_path = %s\n[oslo_messaging_rabbit]\nhostname = %[1]s\n[agent]\n"+
		"resource_provider_name = %[1]s\nenabled_drivers = pci_driver\n[pci]\ndevice_spec = {\"vendor_id\": \"1002\"}\n", host, t.TempDir()))
	var running sync.WaitGroup
	var log testutil.Buffer
	t.Cleanup(running.Wait)

	running.Go(func() {
		agent.Main(t.Context(), service.Invocation{Args: []string{"--config-file", c.config, "--config-file", config}, Stdout: io.Discard, Stderr: &log})
	})

	nova := &compute{t: t, cloud: c, apis: [2]*daemon{api, api}, free: make(chan unit, cards)}
	var list struct {
		Deployables []struct {
			Provider string `json:"rp_uuid"`
		}
	}

	eventually(t, func() error {
		err := api.call(t.Context(), http.MethodGet, "/deployables", "", &list)
		isPublished := len(list.Deployables) == cards
		for _, d := range list.Deployables {
			isPublished = isPublished && d.Provider != ""
		}

		if err == nil && !isPublished {
			return fmt.Errorf("the cards are not published: %v\n%s", list.Deployables, &log)
		}

		return err
	})

	for _, d := range list.Deployables {
		nova.free <- unit{host, d.Provider}
	}

	return nova
}
