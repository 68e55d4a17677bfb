//go:build integration

package realnova_test

import (
	"strings"

	"github.com/go-cyborg/cyborg/daemons/internal/cmd/manage"
	"github.com/go-cyborg/cyborg/daemons/internal/test/manual"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
)

// page follows a page of the manual on this cloud.
type page struct {
	cloud
	steps       *manual.Page
	host        *host             // the page's compute-1
	agentConfig string            // grows by each ini block of the page
	values      map[string]string // replace the page's placeholders
}

// openPage starts to follow a page, or some of its sections, on a host whose agent has no drivers yet.
func (c cloud) openPage(name string, h *host, headings ...string) *page {
	p := &page{cloud: c, host: h, values: map[string]string{"compute-1": h.name, "IMAGE": imageID, "NETWORK": c.neutron.networkID}}
	p.agentConfig, _, _ = strings.Cut(h.agentConfig(), "enabled_drivers")
	p.steps = manual.Open(c.T, name, p.runPageCommand, headings...)
	p.steps.Values = p.values
	p.steps.Configure = p.addAgentConfig
	return p
}

// continueIn hands the page to a subtest.
func (p *page) continueIn(c cloud) {
	p.cloud = c
	p.steps.T = c.T
}

// runThrough runs the page's commands up to the next one that contains text, and returns the output of that one.
func (p *page) runThrough(text string) string {
	p.T.Helper()
	return p.steps.RunThrough(text)
}

func (p *page) addAgentConfig(block string) {
	p.agentConfig += block
	p.Write(p.host.agentName()+".conf", p.readFile(p.File("cyborg.conf"))+p.agentConfig)
}

func (p *page) runPageCommand(args []string) string {
	p.T.Helper()
	command := strings.Join(args, " ")
	switch {
	case args[0] == "openstack":
		return p.openstack(args[1:]...)
	case args[0] == "cyborg-manage":
		// The state_path of cyborg.conf exists only for the Python services.
		p.Write("manage.conf", p.readFile(p.File("cyborg.conf"))+"[DEFAULT]\nstate_path = "+p.T.TempDir()+"\n")
		return p.mustRun(manage.Tool{}.Main, "manage.conf", args[1:]...)
	case args[0] == "cyborg-agent":
		return p.mustRun(p.host.agentMain(), p.host.agentName()+".conf", args[1:]...)
	case args[0] == "cyborg-dbsync":
		return p.mustRun(runDBSync, "cyborg.conf", args[1:]...)
	case args[0] == "cyborg-status":
		code, output := p.runCommand(runStatus, "cyborg.conf", args[1:]...)
		testutil.Must(p.T, errorUnless(code <= 1, "%s exited with code %d: %s", command, code, output)) // 1 is a warning
		return output
	case command == "systemctl restart go-cyborg-agent":
		p.startDaemon(p.host.agentName(), p.host.agentMain(), p.agentConfig)
	case command == "systemctl disable --now go-cyborg-agent":
		p.stopDaemon(p.host.agentName())
	case command == "systemctl restart nova-compute":
		p.startCompute(p.host)
	default:
		p.T.Fatalf("the test cannot run %q", command)
	}
	return ""
}
