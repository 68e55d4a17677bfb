package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/go-cyborg/cyborg/internal/benchreport"
)

const (
	cpuColumn          = "CPU of conductor, database and broker per period"
	periodMilliseconds = 60_000
)

const estimatesIntroduction = `
### Two estimates of the cores

Two benchmarks estimate the cores that the conductor, the database and the broker need for %s quiet hosts. Each host has one period
a minute. The table above has the first estimate, with Placement's share added.
`

const estimatesExplanation = `
Both begin with the same small fleet, so the third column shows how much their machines and setups differ. [Earlier runs](#earlier-runs)
include both on one machine.

In the first estimate, the small fleet's agents send all the calls, and the other hosts are only stored. In the second, every host has an
agent, and the cores are the CPU per period × hosts ÷ 60 s; the range covers both sizes of the buffer pool. A round that takes more than
60 s means that the machine, which also runs the agents, does not keep up. It also includes more than a minute of
[periodic jobs](#where-the-time-goes), which raises the estimate.
`

// formatCoreEstimates compares the parts "agents" and "growth". It returns an empty string unless both have a result.
func formatCoreEstimates(parts []*part) (string, error) {
	agents, growth := findPart(parts, "agents"), findPart(parts, "growth")
	if agents == nil || growth == nil {
		return "", nil
	}

	agentsFleet, _, err := readFleets(agents)
	if err != nil {
		return "", err
	}

	agentsCores, err := readServiceCores(agents)
	if err != nil {
		return "", err
	}

	small, large, err := readFleets(growth)
	if err != nil {
		return "", err
	}

	smallHosts, largeHosts := benchreport.Count(agentsFleet.hosts), benchreport.Count(large.hosts)

	var b strings.Builder
	fmt.Fprintf(&b, estimatesIntroduction, largeHosts)
	fmt.Fprintln(&b, benchreport.Header("section", "machine", "CPU per period with "+smallHosts+" hosts",
		"agents for "+largeHosts+" hosts", "cores for "+largeHosts+" hosts, without Placement"))
	fmt.Fprintln(&b, benchreport.Row(agents.link(), agents.machineName(), agentsFleet.formatCPU(), smallHosts, agentsCores))
	fmt.Fprintln(&b, benchreport.Row(growth.link(), growth.machineName(), small.formatCPU(), largeHosts, large.formatCores()))
	fmt.Fprint(&b, estimatesExplanation)

	return b.String(), nil
}

// fleet holds a part's measurements with one number of hosts.
type fleet struct {
	hosts        int
	milliseconds []float64 // of CPU per period
}

func (f fleet) formatCPU() string { return formatRange(f.milliseconds) + " ms" }

func (f fleet) formatCores() string {
	var cores []float64
	for _, milliseconds := range f.milliseconds {
		cores = append(cores, milliseconds*float64(f.hosts)/periodMilliseconds)
	}

	return formatRange(cores)
}

func formatRange(values []float64) string {
	low, high := benchreport.Format(slices.Min(values), ""), benchreport.Format(slices.Max(values), "")
	if low == high {
		return low
	}

	return low + " to " + high
}

// readFleets returns the smallest and the largest fleet in a part's tables.
func readFleets(p *part) (small, large fleet, err error) {
	var sizes []int
	samples := map[int][]float64{} // by number of hosts
	for _, row := range p.findRows("hosts", cpuColumn) {
		hosts, err := strconv.Atoi(strings.ReplaceAll(row["hosts"], ",", ""))
		if err != nil {
			return fleet{}, fleet{}, fmt.Errorf("%s: number of hosts: %w", p.name, err)
		}

		milliseconds, err := strconv.ParseFloat(strings.TrimSuffix(row[cpuColumn], " ms"), 64)
		if err != nil {
			return fleet{}, fleet{}, fmt.Errorf("%s: CPU per period in ms: %w", p.name, err)
		}

		sizes = append(sizes, hosts)
		samples[hosts] = append(samples[hosts], milliseconds)
	}

	if len(sizes) == 0 {
		return fleet{}, fleet{}, fmt.Errorf(`%s: no table has the columns "hosts" and %q`, p.name, cpuColumn)
	}

	fewest, most := slices.Min(sizes), slices.Max(sizes)
	return fleet{fewest, samples[fewest]}, fleet{most, samples[most]}, nil
}

// readServiceCores returns the cores that a part gives for the services other than Placement.
func readServiceCores(p *part) (string, error) {
	const services = "conductor, database and broker"
	for _, row := range p.findRows("services", "cores") {
		if row["services"] == services {
			return row["cores"], nil
		}
	}

	return "", fmt.Errorf("%s: no table has the cores of %q", p.name, services)
}
