package conductor_test

import (
	"context"
	"database/sql"
	"errors"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	agentcmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/agent"
	conductorcmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/conductor"
	"github.com/go-cyborg/cyborg/daemons/internal/cmd/controlplane"
	"github.com/go-cyborg/cyborg/daemons/internal/fleet/audit"
	"github.com/go-cyborg/cyborg/daemons/internal/test/peerstack"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
	"github.com/go-cyborg/cyborg/rpc"
)

// With a cap of 1.0, the agent sends only report_data, like a Python agent.
func TestIntegrationStoppedAgentIsSuspendedUntilItsNextReport(t *testing.T) {
	t.Parallel()
	bus, socket := peerstack.Vhost(t), filepath.Join(t.TempDir(), "c")
	file := peerstack.ConfigFile(t, host, bus, "[conductor]\nagent_report_period = 1\nsuspend_stale_hosts = true\n[operations]\nlisten = unix:"+socket+"\n")
	waitForLog := func(log *testutil.Buffer, text string) {
		testutil.Eventually(t, 2*time.Minute, text, func() bool { return strings.Contains(log.String(), text) })
	}
	startAgent := func() (stop func() int) {
		log, stop := peerstack.StartDaemon(t, agentcmd.Daemon{Sysfs: t.TempDir()}.Main, peerstack.ConfigFile(t, host, bus, "[upgrade_levels]\nconductor = 1.0\n"))
		waitForLog(log, "service is ready")
		return stop
	}
	log, _ := peerstack.StartDaemon(t, conductorcmd.Daemon{}.Main, file)
	waitForLog(log, "service is ready")
	db, err := sql.Open("sqlite", filepath.Join(filepath.Dir(file), "cyborg.sqlite")+"?_pragma=busy_timeout(60000)")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	stopAgent := startAgent()
	stopAgent()
	if _, err := db.Exec("DELETE FROM go_cyborg_hosts"); err != nil { // as if an older conductor had taken the report
		t.Fatal(err)
	}
	testutil.Eventually(t, 2*time.Minute, "the suspension", func() bool {
		return db.QueryRow("SELECT hostname FROM go_cyborg_hosts WHERE suspended").Scan(new(string)) == nil
	})
	waitForLog(log, "suspending the devices")
	peerstack.WantMetrics(t, socket, "cyborg_hosts_stale 1", `cyborg_host_stale{host="compute-1"} 1`, "cyborg_hosts_late 0", "cyborg_hosts_drained 0")
	startAgent() // its second report is a minute away
	waitForLog(log, "stale host reports again")
	testutil.Eventually(t, 45*time.Second, "the same report to publish the device", func() bool {
		return db.QueryRow("SELECT rp_uuid FROM deployables").Scan(new(string)) == nil
	})
}

// unreachableBus fails every message while isDown is set.
type unreachableBus struct {
	rpc.Transport
	isDown atomic.Bool
}

func (b *unreachableBus) Send(ctx context.Context, m rpc.Message, done func(error)) {
	if b.isDown.Load() {
		done(errors.New("connection refused"))
		return
	}
	b.Transport.Send(ctx, m, done)
}

func TestUnreachableBusPostponesStaleMarks(t *testing.T) {
	bus := &unreachableBus{}
	conductor := testcloud.ProcessOptions{
		Periodic: []string{"mark-stale-hosts"}, Adjust: func(d *controlplane.Dependencies) { bus.Transport, d.Bus = d.Bus, bus },
	}
	testcloud.Run(t, testcloud.Options{Conductor: conductor, API: testcloud.ProcessOptions{Periodic: []string{}}}, func(c *testcloud.Cloud) {
		bus.isDown.Store(true)
		c.Exec("INSERT INTO go_cyborg_hosts (hostname, created_at) VALUES ('cn1', '1999-01-01 00:00:00')")
		c.Pass(7 * time.Minute) // without the probe, the host would be marked after five periods
		if c.Log.Count("does not deliver calls") == 0 || c.Log.Count("host is stale") > 0 {
			c.Error("the probe did not fail, or a host was marked during the outage")
		}
		bus.isDown.Store(false)
		c.Pass(6 * time.Minute)
		if c.Log.Count("host is stale") != 1 {
			c.Error("the host was not marked after the outage")
		}
		c.ExpectDifference("cn1", audit.HostStale)
	})
}
