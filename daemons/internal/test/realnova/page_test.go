//go:build integration

package realnova_test

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/internal/cmd/manage"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
)

var (
	// pageStep matches a block of configuration, another fenced block, or an indented command. Its last alternative skips
	// the indented continuation lines of a list item, which are not commands.
	pageStep = regexp.MustCompile("(?ms)^ *```(\\w*)\n(.*?)^ *```$|^ {4,}([^\n]+)$|^ {0,3}\\S[^\n]*(?:\n {4,}[^\n]+)+")
	argument = regexp.MustCompile(`'[^']*'|"[^"]*"|\S+`)
)

func unindent(block string) string { return regexp.MustCompile(`(?m)^ +`).ReplaceAllString(block, "") }

// splitCommand returns the words of a command line, without their quotes.
func splitCommand(command string) []string {
	args := argument.FindAllString(command, -1)
	for i, arg := range args {
		args[i] = strings.Trim(arg, `'"`)
	}
	return args
}

// page follows a page of the manual, one command after the other.
type page struct {
	cloud
	host        *host             // the page's compute-1
	agentConfig string            // grows by each ini block of the page
	values      map[string]string // replace the page's placeholders
	steps       [][]string        // the remaining matches of pageStep
}

// openPage starts to follow a page on a host whose agent has no drivers yet. The case fails unless it runs all commands.
func (c cloud) openPage(name string, h *host) *page {
	p := &page{
		cloud: c, host: h, values: map[string]string{"compute-1": h.name, "IMAGE": imageID, "NETWORK": c.neutron.networkID},
		steps: pageStep.FindAllStringSubmatch(c.readFile("../../../../docs/operator/"+name), -1),
	}
	p.agentConfig, _, _ = strings.Cut(h.agentConfig(), "enabled_drivers")
	c.T.Cleanup(func() {
		for _, step := range p.steps {
			if step[3] != "" && !c.T.Failed() {
				c.T.Errorf("%s: the test does not run %q", name, step[3])
			}
		}
	})
	return p
}

// runThrough runs the page's commands up to the next one that contains text, and returns the output of that one.
func (p *page) runThrough(text string) string {
	p.T.Helper()
	for len(p.steps) > 0 {
		language, block, command := p.steps[0][1], p.steps[0][2], p.steps[0][3]
		p.steps = p.steps[1:]
		if language == "ini" {
			p.agentConfig += unindent(block)
			p.Write(p.host.agentName()+".conf", p.readFile(p.File("cyborg.conf"))+p.agentConfig)
		}
		if command == "" {
			continue
		}
		output := p.runLine(command)
		p.T.Logf("$ %s\n%s", command, output)
		if strings.Contains(command, text) {
			return output
		}
	}
	p.T.Fatalf("the page has no further command with %q", text)
	return ""
}

// takeConfig returns the page's next step, which must be a block of configuration, instead of giving it to the agent.
func (p *page) takeConfig() string { return p.takeBlock("ini") }

// expectShownOutput checks that a command has printed the lines of the page's next step, a block of text. It ignores the width of
// columns, and the words that depend on the machine.
func (p *page) expectShownOutput(output string, varying ...string) {
	p.T.Helper()
	for line := range strings.Lines(p.takeBlock("text")) {
		var words []string
		for word := range strings.FieldsSeq(line) {
			if slices.Contains(varying, word) {
				words = append(words, ".+")
			} else {
				words = append(words, regexp.QuoteMeta(cmp.Or(p.values[word], word)))
			}
		}
		if !regexp.MustCompile("(?m)^ *" + strings.Join(words, " +") + " *$").MatchString(output) {
			p.T.Errorf("the page shows %q, but the output is:\n%s", line, output)
		}
	}
}

func (p *page) takeBlock(language string) string {
	p.T.Helper()
	if len(p.steps) == 0 || p.steps[0][1] != language {
		p.T.Fatalf("the page does not continue with a block of %s", language)
	}
	block := p.steps[0][2]
	p.steps = p.steps[1:]
	return unindent(block)
}

func (p *page) runLine(command string) string {
	p.T.Helper()
	command, _, _ = strings.Cut(command, " > ")
	args := splitCommand(command)
	for i, arg := range args {
		if value, ok := p.values[arg]; ok {
			args[i] = value
		}
	}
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
