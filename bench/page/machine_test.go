package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/go-cyborg/cyborg/internal/benchreport"
)

const (
	fleetHeader = "| hosts | one round | CPU of conductor, database and broker per period |\n|---|---|---|\n"

	agentsResult = "## Agents\n\n" + fleetHeader + "| 1,000 | 4 s | 5 ms |\n\n" +
		"| services | cores |\n|---|---|\n| conductor, database and broker | 1.1 |\n| Placement | 0.2 |\n" +
		`@target {"name": "cores", "value": 1.3, "headline": true}` + "\n"

	growthResult = "## Growth\n\n" +
		fleetHeader + "| 1,000 | 9 s | 11 ms |\n| 10,000 | 90 s | 18 ms |\n\n" +
		fleetHeader + "| 1,000 | 8 s | 10 ms |\n| 10,000 | 80 s | 12 ms |\n"
)

func newResult(text, hardware string) *fstest.MapFile {
	return &fstest.MapFile{Data: []byte(text + "@machine " + hardware + ", 24 GiB; go1.26.8 linux/amd64, python3 3.14.7\n")}
}

func TestFiguresNameTheMachineOfTheirOwnResult(t *testing.T) {
	t.Parallel()

	for hardware, name := range map[string]string{
		"2 × AMD EPYC": "2 cores of AMD EPYC",
		"4 × Intel(R) Xeon(R) Processor @ 2.00GHz": "4 cores of Intel Xeon @ 2.00GHz",
	} {
		files, err := assemble(os.DirFS(".."), fstest.MapFS{
			"agents.txt": newResult(agentsResult, hardware),
			"growth.txt": newResult(growthResult, "8 × Other"),
		})
		if err != nil {
			t.Fatal(err)
		}

		for _, want := range []string{
			"| cores | 1.3 | – | – | [agents](#agents) | " + name + " |",
			"## Agents\n\nMeasured on " + name + ".",
			"## Growth\n\nMeasured on 8 cores of Other.",
			"| [agents](#agents) | " + name + " | 5 ms | 1,000 | 1.1 |",
			"| [growth](#growth) | 8 cores of Other | 10 to 11 ms | 10,000 | 2 to 3 |",
		} {
			if !strings.Contains(files["benchmarks.md"], want) {
				t.Errorf("the page lacks %q", want)
			}
		}
	}
}

// bench/run checks each new result by assembling a page from it alone.
func TestOneFleetResultAloneGivesNoComparison(t *testing.T) {
	t.Parallel()

	files, err := assemble(os.DirFS(".."), fstest.MapFS{"growth.txt": newResult(growthResult, "8 × Other")})
	if err != nil {
		t.Fatal(err)
	}

	if strings.Contains(files["benchmarks.md"], "### Two estimates") {
		t.Error("the page compares two estimates, want no comparison")
	}
}

func TestFleetResultsWithChangedTablesAreRejected(t *testing.T) {
	t.Parallel()

	for _, text := range []string{"per period", "| cores", "18 ms", "10,000"} {
		_, err := assemble(os.DirFS(".."), fstest.MapFS{
			"agents.txt": newResult(strings.ReplaceAll(agentsResult, text, "other"), "8 × Other"),
			"growth.txt": newResult(strings.ReplaceAll(growthResult, text, "other"), "8 × Other"),
		})
		if err == nil {
			t.Errorf("results without %q were accepted", text)
		}
	}
}

func TestSizingPageMatchesKeptResults(t *testing.T) {
	t.Parallel()

	page, err := os.ReadFile("../../docs/operator/deploy/sizing.md")
	if err != nil {
		t.Fatal(err)
	}

	parts, err := readParts(os.DirFS("../results"))
	if err != nil {
		t.Fatal(err)
	}

	agents := findPart(parts, "agents")
	cores, err := readServiceCores(agents)
	if err != nil {
		t.Fatal(err)
	}

	growth := findPart(parts, "growth")
	_, large, err := readFleets(growth)
	if err != nil {
		t.Fatal(err)
	}

	for _, want := range []string{
		benchreport.Row(agents.machineName(), cores, agents.targets[0].Text("")),
		benchreport.Row(growth.machineName(), large.formatCores()),
	} {
		if !strings.Contains(string(page), want) {
			t.Errorf("sizing.md lacks %q; update its section on cores and memory", want)
		}
	}
}
