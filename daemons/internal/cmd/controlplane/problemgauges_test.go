package controlplane

import (
	"strconv"
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/fleet"
)

func TestSeriesStayBoundedWhenEveryHostHasAProblem(t *testing.T) {
	t.Parallel()
	var causes []fleet.Problem
	for i := range 10_000 {
		host := strconv.Itoa(i)
		causes = append(causes,
			fleet.Problem{Host: host, Reason: fleet.Reason{Code: fleet.CodeLost}, Severity: fleet.SeverityCritical},
			fleet.Problem{Host: host, Reason: fleet.Reason{Code: fleet.CodeEraseWaiting}, Severity: fleet.SeverityWarning, IsSettling: i >= 2})
	}
	series := map[string]int{}
	count := func(name string, _ int, _ ...string) { series[name]++ }
	addProblems(count, causes)
	addCardProblems(count, causes)
	for name, want := range map[string]int{
		"cyborg_problem":        3, // one for all lost cards, and one for each wait that has lasted
		"cyborg_card_problem":   maxCardProblemSeries,
		"cyborg_fleet_problems": len(fleet.ListKinds()),
	} {
		if series[name] != want {
			t.Errorf("%s has %d series, want %d", name, series[name], want)
		}
	}
}
