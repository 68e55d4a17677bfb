//go:build integration

package conductors_test

import (
	_ "embed"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/test/peerstack"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
	"github.com/go-cyborg/cyborg/internal/benchreport"
)

//go:embed testdata/bench_agent.py
var pythonAgentScript string

// otherFunctions is the number of PCI functions of the compared host that are not GPUs.
const otherFunctions = 192

// The conductor of the compared host has a period of one second, and the host pauses between its periods. Otherwise its
// check-ins would be as frequent as those of a large cloud, and would share a listing whose cost the cycle does not include.
const (
	periodConfig = "period.conf"
	periodPause  = 300 * time.Millisecond
)

// agentStarter starts the agent of a host, which then waits for runPeriod.
type agentStarter func(host string) (runPeriod func() error, stop func())

func (s *speed) startGoAgent(host string) (runPeriod func() error, stop func()) {
	agents := newSteppedAgents(s.T, "rabbit://guest:guest@127.0.0.1:5672/"+s.Name, s.File("sys"))
	agents.add(host)
	return agents.runPeriods, agents.stop
}

func (s *speed) startPythonAgent(host string) (runPeriod func() error, stop func()) {
	config := s.config("agent.conf", "", peerstack.Host, host, "fake_driver", "pci_driver", `{"vendor_id": "ffff"}`, gpuRule)
	p := peerstack.StartPython(s.T, s.Root, pythonAgentScript, s.Dir+"/sys", s.Dir+"/"+config)
	p.Ready()

	runPeriod = func() error {
		p.Ask("period", new(bool))
		return nil
	}

	return runPeriod, func() { p.Finish(new(bool)) }
}

// measurePeriods adds the mean cost of a period over one cycle on a new host.
func (c *contender) measurePeriods(t *testing.T, s *speed, servers []int) {
	pid, stopConductor := c.start(periodConfig)
	defer stopConductor()

	services := append(slices.Clone(servers), pid)
	host := fmt.Sprint(c.name, "-quiet-", len(c.periodSeconds))
	s.reset()
	s.AddHost(host)
	runPeriod, stop := c.startAgent(host)
	defer stop()

	for range warmUpPeriods {
		time.Sleep(periodPause)
		testutil.Must(t, runPeriod())
	}

	var seconds float64
	before := cpuSeconds(t, services...)

	for range periodsPerCycle {
		time.Sleep(periodPause)
		start := time.Now()
		testutil.Must(t, runPeriod())
		seconds += time.Since(start).Seconds()
	}

	c.periodSeconds = append(c.periodSeconds, seconds/periodsPerCycle)
	c.periodCPU = append(c.periodCPU, (cpuSeconds(t, services...)-before)/periodsPerCycle)
	if n := s.countSchedulable(); n != devicesPerAgent {
		t.Fatalf("%s: %d schedulable devices, want %d", c.name, n, devicesPerAgent)
	}
}

func printPeriods(ours, python *contender) {
	fmt.Printf(`
### A quiet host's period

Each agent scans a simulated PCI tree with %d GPUs among %d functions, and reports to its own conductor. A round is the mean of ten
consecutive periods, so complete periods are included. The CPU time includes a pause of 0.3 s before each, and the other time does not.
The host is the only one, so each of its check-ins reads Placement. The Go agent runs in the benchmark's process,
as cyborg-agent assembles it. Python's runs its periodic task, without the privsep helper. CPU time has a resolution of 1 ms.
`, devicesPerAgent, devicesPerAgent+otherFunctions)

	fmt.Println(benchreport.Header("per period", "Go", "Python"))
	fmt.Println(benchreport.Row("time, including the agent's", benchreport.FormatMedian(ours.periodSeconds, "s"), benchreport.FormatMedian(python.periodSeconds, "s")))
	fmt.Println(benchreport.Row("CPU of conductor, database, broker and Placement", benchreport.FormatMedian(ours.periodCPU, "s"), benchreport.FormatMedian(python.periodCPU, "s")))
	name := fmt.Sprintf("whole period of a quiet host with %d GPUs, Python ÷ Go: ", devicesPerAgent)
	fmt.Println(benchreport.Headline(name+"time", benchreport.Ratio(python.periodSeconds, ours.periodSeconds), ""))
	fmt.Println(benchreport.Headline(name+"CPU of the control plane", benchreport.Ratio(python.periodCPU, ours.periodCPU), ""))
}
