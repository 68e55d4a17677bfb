package remedies_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/cli"
	"github.com/go-cyborg/cyborg/daemons/internal/fleet"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

// selectUrgent returns one problem for each cause that needs an operator.
func selectUrgent(problems []fleet.Problem) (urgent []fleet.Problem) {
	for _, group := range fleet.GroupByRemedy(fleet.SelectCauses(problems)) {
		if group[0].NeedsOperator() {
			urgent = append(urgent, group[0])
		}
	}
	return urgent
}

// listStoredProblems returns the problems that the database shows.
func (w *world) listStoredProblems() (problems []fleet.Problem) {
	var hosts []fleet.Host
	w.ManageJSON(&hosts, "host", "list")
	for _, h := range hosts {
		problems = append(problems, h.Problems...)
	}
	return problems
}

// checkHealth checks that "health" shows no fault twice, and prints the whole remedy.
func (w *world) checkHealth() {
	w.Helper()
	urgent := selectUrgent(w.listStoredProblems())
	var ways []string
	wantCode := 0
	for _, p := range urgent {
		wantCode = 3
		for _, way := range p.Ways {
			ways = append(ways, cli.Printable(way.String()))
		}
	}
	if shown := w.wantHealth(wantCode, ways...); len(urgent) > w.faults {
		w.Errorf("health prints:\n%s\nwant at most %d problems", shown, w.faults)
	}
}

func (w *world) wantHealth(code int, texts ...string) (shown string) {
	w.Helper()
	out := w.Manage("health")
	isMissing := func(text string) bool { return !strings.Contains(out.Stdout, text) }
	if out.Code != code || slices.ContainsFunc(texts, isMissing) {
		w.Errorf("health: %+v\nwant the exit code %d and %q", out, code, texts)
	}
	return out.Stdout
}

func TestDeadCardIsOneProblemAndKeepsItsEffectsInJSON(t *testing.T) {
	runWorld(t, func(w *world) {
		w.addHost(describeGPUs(withCleanup))
		s := w.bootOnFirst()
		w.wantHealth(0, "No problem needs an operator on 1 host")
		w.host.KillCard(first)
		w.settle()
		t.Log(w.wantHealth(3, "CRITICAL card_lost  cn1 "+first+"  for ", "Affects: server ", s.ID, "1 problem on 1 of 1 host"))
		problems := w.listStoredProblems()
		if len(problems) != 2 || problems[0].CausedBy != fleet.CodeLost {
			t.Errorf("the problems are %+v, want card_lost and its effect", problems)
		}
		if shown := w.Manage("host", "show", "cn1").Stdout; strings.Count(shown, "device replace") != 1 {
			t.Errorf("host show prints:\n%s\nwant one remedy", shown)
		}
	})
}

func TestLostMemberDoesNotHideTheFaultOfAnother(t *testing.T) {
	runWorld(t, func(w *world) {
		h := describeGPUs(asSet)
		h.Devices = strings.ReplaceAll(h.Devices, "rev=a1", "rev=a1 aer=0/0/0")
		w.addHost(h)
		w.boot(w.host.Set(first))
		w.host.KillCard(third)
		w.writeAttribute(first, "aer_dev_fatal", "TOTAL_ERR_FATAL 1")
		w.settle()
		if shown := w.wantHealth(3, "WARNING pci_errors", "2 problems"); !strings.HasPrefix(shown, "CRITICAL card_lost") {
			t.Errorf("health prints:\n%s\nwant the worst problem first", shown)
		}
	})
}

func TestLostCardAffectsTheServersOfAllItsVirtualFunctions(t *testing.T) {
	runWorld(t, func(w *world) {
		const otherVGPU = "0000:2b:00.5"
		w.addHost(testcloud.Hardware{
			Devices: gpuWithVF + otherVGPU + "  10de  7f02  0302  nvidia  0  iommu=4 vgpu=558 vf=1 physfn=" + second + "\n",
			Config:  selectGPUs(`, "address": {"function": "[45]"}`),
		})
		a := w.boot(w.host.Provider(vgpu))
		b := w.boot(w.host.Provider(otherVGPU))
		w.refit(w.host.Hardware.Devices, "")
		w.settle()
		t.Log(w.wantHealth(3, "card_lost  cn1 "+second, "server "+a.ID, "server "+b.ID, "1 problem on"))
	})
}
