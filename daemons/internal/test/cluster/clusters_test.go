//go:build integration && linux

package cluster_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
)

const (
	repositoryRoot = "../../../.."
	nodeCount      = 3
	// patience bounds every wait. It is far above the expected times, so that a busy machine does not fail the test.
	patience = 4 * time.Minute
)

// Offsets from CYBORG_TEST_CLUSTER_PORT. The first two must match .ci/cluster.
const (
	galeraPorts   = 0
	rabbitMQPorts = 100
	daemonPorts   = 300
)

// cluster controls a running cluster through its script in .ci/clusters. Node n listens on port+n.
type cluster struct {
	name string
	port int
}

// findClusters returns the clusters that .ci/cluster started, or skips the test.
func findClusters(t *testing.T) (galera, rabbitMQ cluster) {
	t.Helper()
	if os.Getenv("CYBORG_TEST_CLUSTER_DIR") == "" {
		t.Skip("CYBORG_TEST_CLUSTER_DIR is not set; run make cluster")
	}
	return cluster{"galera", firstPort(t) + galeraPorts}, cluster{"rabbitmq", firstPort(t) + rabbitMQPorts}
}

func firstPort(t *testing.T) int {
	t.Helper()
	port, err := strconv.Atoi(os.Getenv("CYBORG_TEST_CLUSTER_PORT"))
	if err != nil {
		t.Fatalf("CYBORG_TEST_CLUSTER_PORT: %v", err)
	}
	return port
}

// control applies a verb of the cluster's script to a node and returns the output.
func (c cluster) control(t *testing.T, verb string, node int, args ...string) string {
	t.Helper()
	script := filepath.Join(repositoryRoot, ".ci", "clusters", c.name)
	return run(t, script, append([]string{c.dir(), strconv.Itoa(c.port), verb, strconv.Itoa(node)}, args...)...)
}

func (c cluster) dir() string { return filepath.Join(os.Getenv("CYBORG_TEST_CLUSTER_DIR"), c.name) }

func (c cluster) restart(t *testing.T, node int) {
	t.Helper()
	c.control(t, "stop", node)
	c.control(t, "start", node)
}

// busiestNode returns the node with the most client connections.
func (c cluster) busiestNode(t *testing.T) int {
	t.Helper()

	sockets, err := os.ReadFile("/proc/net/tcp")
	testutil.Must(t, err)

	busiest, most := 1, 0
	for node := 1; node <= nodeCount; node++ {
		// The remote port is followed by the socket's state, where 01 means established.
		if n := bytes.Count(sockets, fmt.Appendf(nil, ":%04X 01 ", c.port+node)); n > most {
			busiest, most = node, n
		}
	}

	return busiest
}

// createVirtualHost creates an empty virtual host and returns its name.
func createVirtualHost(t *testing.T, rabbitMQ cluster) string {
	t.Helper()
	name := uniqueName()
	rabbitMQ.control(t, "ctl", 1, "add_vhost", name)
	rabbitMQ.control(t, "ctl", 1, "set_permissions", "-p", name, "cyborg", ".*", ".*", ".*")
	return name
}

func transportURL(rabbitMQ cluster, virtualHost string, nodes ...int) string {
	var hosts []string
	for _, node := range nodes {
		hosts = append(hosts, fmt.Sprintf("cyborg:cyborg@127.0.0.1:%d", rabbitMQ.port+node))
	}
	return "rabbit://" + strings.Join(hosts, ",") + "/" + virtualHost
}

// database is a database in the Galera cluster.
type database struct {
	galera cluster
	name   string
}

func createDatabase(t *testing.T, galera cluster) database {
	t.Helper()
	db := database{galera, uniqueName()}
	galera.control(t, "sql", 1, "-e", "CREATE DATABASE "+db.name+" CHARACTER SET utf8mb3")
	return db
}

// proxyURL returns the connection URL that leads through HAProxy.
func (db database) proxyURL() string {
	return fmt.Sprintf("mysql+pymysql://cyborg:cyborg@127.0.0.1:%d/%s", db.galera.port, db.name)
}

// query runs a causal read on one node and returns the words of the result.
func (db database) query(t *testing.T, node int, statement string) []string {
	t.Helper()
	return strings.Fields(db.galera.control(t, "sql", node, "-e", "SET wsrep_sync_wait = 1; "+statement, db.name))
}

func uniqueName() string { return fmt.Sprintf("test%d", time.Now().UnixNano()) }

// run runs a program and returns its standard output. It may be called during cleanup.
func run(t *testing.T, program string, args ...string) string {
	t.Helper()

	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()

	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stderr, cmd.WaitDelay = &stderr, patience
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("run %s: %v\n%s%s", cmd, err, out, &stderr)
	}

	return string(out)
}

// retry calls f until it succeeds. It returns the last error if ctx is done or patience runs out.
func retry(ctx context.Context, f func() error) error {
	for deadline := time.Now().Add(patience); ; time.Sleep(500 * time.Millisecond) {
		if err := f(); err == nil || ctx.Err() != nil || time.Now().After(deadline) {
			return err
		}
	}
}

func eventually(t *testing.T, f func() error) {
	t.Helper()
	testutil.Must(t, retry(t.Context(), f))
}
