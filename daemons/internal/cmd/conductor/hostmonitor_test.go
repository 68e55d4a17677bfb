package conductor_test

import (
	"database/sql"
	"path/filepath"
	"strings"
	"testing"
	"time"

	agentcmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/agent"
	conductorcmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/conductor"
	"github.com/go-cyborg/cyborg/daemons/internal/test/peerstack"
)

// With a cap of 1.0, the agent sends only report_data, like a Python agent.
func TestIntegrationStoppedAgentIsSuspendedUntilItsNextReport(t *testing.T) {
	t.Parallel()
	bus, socket := peerstack.Vhost(t), filepath.Join(t.TempDir(), "c")
	file := configFile(t, bus, "[conductor]\nagent_report_period = 1\nsuspend_stale_hosts = true\n[operations]\nlisten = unix:"+socket+"\n")
	waitForLog := func(log *logBuffer, text string) {
		waitUntil(t, 2*time.Minute, text, func() bool { return strings.Contains(log.String(), text) })
	}
	startAgent := func() (stop func() int) {
		log, stop := startDaemon(t, agentcmd.Daemon{Sysfs: t.TempDir()}.Main, configFile(t, bus, "[upgrade_levels]\nconductor = 1.0\n"))
		waitForLog(log, "service is ready")
		return stop
	}
	log, _ := startDaemon(t, conductorcmd.Daemon{}.Main, file)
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
	waitUntil(t, 2*time.Minute, "the suspension", func() bool {
		return db.QueryRow("SELECT hostname FROM go_cyborg_hosts WHERE suspended").Scan(new(string)) == nil
	})
	waitForLog(log, "suspending the devices")
	wantMetrics(t, socket, "cyborg_hosts_stale 1", `cyborg_host_stale{host="compute-1"} 1`, "cyborg_hosts_late 0", "cyborg_hosts_drained 0")
	startAgent() // its second report is a minute away
	waitForLog(log, "stale host reports again")
	waitUntil(t, 45*time.Second, "the same report to publish the device", func() bool {
		return db.QueryRow("SELECT rp_uuid FROM deployables").Scan(new(string)) == nil
	})
}

func TestUnreachableBusPostponesStaleMarks(t *testing.T) {
	t.Parallel()
	file := configFile(t, "rabbit://guest:guest@127.0.0.1:1/", "[conductor]\nagent_report_period = 1\n")
	log, _ := startDaemon(t, conductorcmd.Daemon{}.Main, file)
	db, err := sql.Open("sqlite", "file:"+filepath.Join(filepath.Dir(file), "cyborg.sqlite")+"?mode=rw&_pragma=busy_timeout(60000)")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	waitUntil(t, 2*time.Minute, "the host table", func() bool {
		_, err := db.Exec("INSERT INTO go_cyborg_hosts (hostname, created_at) VALUES ('cn1', '2001-01-01 00:00:00')")
		return err == nil
	})
	waitUntil(t, 2*time.Minute, "the probe to fail", func() bool { return strings.Contains(log.String(), "does not deliver calls") })
	<-time.After(7 * time.Second) // without the probe, the host would be marked after five periods
	if strings.Contains(log.String(), "host is stale") {
		t.Errorf("a host was marked during the outage:\n%s", log)
	}
}
