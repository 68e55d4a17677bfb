package main

import (
	"fmt"
	"strings"
)

// formatSection returns a part's result, with its machine below the heading.
func formatSection(p *part) string {
	heading, rest, _ := strings.Cut(p.body, "\n")
	preface := strings.TrimSpace("Measured on " + p.machineName() + ".\n" + explainDifferences(p.name))

	return fmt.Sprintf("%s\n\n%s\n%s\n%s", heading, preface, rest, formatOtherTargets(p))
}

// explainDifferences says why a part's figures differ from similar ones in another part. The explanations name no
// figure and no machine, so that they stay true after a new run.
func explainDifferences(name string) string {
	switch name {
	case "conductor":
		return "A period costs more CPU here than in [a full cloud](#quiet-hosts-of-a-full-cloud), where the hosts share the services' idle load\n" +
			"and a listing of Placement. [Earlier runs](#earlier-runs) show how much the ratio of the first report varies."
	case "agents":
		return "Most hosts of the largest fleet have no agent here. [Two estimates of the cores](#two-estimates-of-the-cores) compares the result\n" +
			"with a run in which all have one."
	case "growth":
		return "The small fleet is that of the previous section, but its times [depend on the machine and the setup](#two-estimates-of-the-cores).\n" +
			"The large fleet's memory is not comparable with the figure there, where only some of the hosts report to the conductor."
	case "store":
		return "The operations call the store without RPC and use the in-memory Placement, so a report takes less time than\n" +
			"[through a conductor](#unchanged-report)."
	default:
		return ""
	}
}
