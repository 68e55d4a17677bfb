package conductor_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	agentcmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/agent"
	conductorcmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/conductor"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
	"github.com/go-cyborg/cyborg/daemons/internal/test/peerstack"
)

// TestIntegrationPlan checks that plan reaches cyborg-agent over a real broker while no conductor runs.
func TestIntegrationPlan(t *testing.T) {
	t.Parallel()
	bus, w := peerstack.Vhost(t), newToolFixture(t)
	file := filepath.Join(t.TempDir(), "agent.conf")
	text := "[DEFAULT]\nhost = " + toolHost + "\ntransport_url = " + bus + "\n[agent]\nresource_provider_name = " + toolHost + "\nenabled_drivers = fake_driver\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	_, stop := startDaemon(t, agentcmd.Daemon{Sysfs: t.TempDir()}.Main, file)
	var out, problems logBuffer
	waitUntil(t, 30*time.Second, "the agent's answer", func() bool {
		return conductorcmd.Daemon{}.Main(t.Context(), service.Invocation{
			Args:    []string{"--config-file", w.file, "plan", "--hostname", toolHost},
			Environ: []string{"OS_DEFAULT__TRANSPORT_URL=" + bus}, Stdout: &out, Stderr: &problems,
		}) == 0
	})
	if !strings.Contains(out.String(), "sync provider "+toolHost+"_FakeDevice") {
		t.Errorf("the plan is\n%s%s", out.String(), problems.String())
	}
	if code := stop(); code != 0 {
		t.Errorf("the agent ended with %d", code)
	}
}
