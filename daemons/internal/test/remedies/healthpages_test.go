package remedies_test

import (
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/test/manual"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

// openHealthPage follows a page whose commands end with the given exit codes.
func (w *world) openHealthPage(name string, exitCodes []int, headings ...string) *manual.Page {
	run := func(args []string) string {
		out := w.Manage(args[1:]...)
		if len(exitCodes) == 0 || out.Code != exitCodes[0] {
			w.Fatalf("%q: %+v, want the first of the exit codes %v", args, out, exitCodes)
		}
		exitCodes = exitCodes[1:]
		return out.Stdout
	}
	p := manual.Open(w.T, name, run, headings...)
	p.Values["compute-1"] = "cn1"
	return p
}

func TestHealthPageLeadsFromALostCardToAHealthyFleet(t *testing.T) {
	runWorld(t, func(w *world) {
		w.addHost(describeGPUs(""))
		s := w.bootOnFirst()
		w.Nova.Update(s.ID, func(n *testcloud.NovaServer) { n.Name = "train-7" })
		card, _, _ := strings.Cut(w.host.Hardware.Devices, "\n")
		w.refit(card, "")
		w.settle()
		p := w.openHealthPage("health.md", []int{3, 0, 0})
		p.RunThrough("device show")
		w.refit("", card)
		w.Pass(time.Minute)
		p.RunRest()
	})
}

func TestMonitoringPageLeadsFromAnAlertToItsRemedy(t *testing.T) {
	runWorld(t, func(w *world) {
		w.addSilentHost()
		w.Pass(5 * time.Minute)
		w.openHealthPage("monitoring.md", []int{3}, "Respond to an alert").RunRest()
		w.host.StartAgent()
	})
}
