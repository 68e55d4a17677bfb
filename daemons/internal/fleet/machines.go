package fleet

import (
	"cmp"
	"slices"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/hardware"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
)

// addMachineProblems adds one problem for each machine that is refused under the host's name. They come first, because they
// can explain the others.
func (s *snapshot) addMachineProblems(h *Host, tenure *hardware.Tenure) {
	if tenure == nil {
		return
	}
	code := CodeMachineRefused
	silence := store.StalePeriods * cmp.Or(s.period, time.Minute)
	machines := tenure.ListRefused(s.now.Add(-silence))
	if tenure.IsDisputed {
		code = CodeNameDisputed
		machines = append(tenure.ListRefused(time.Time{}), tenure.Holder)
	}
	var problems []Problem
	for _, m := range machines {
		refusal := tenure.DescribeRefusal(h.Name, m)
		problems = append(problems, Problem{Host: h.Name, Reason: newReason(code, refusal.Detail, tenure.AdviseOnRefusal(h.Name, m))})
	}
	h.Problems = slices.Insert(h.Problems, 0, problems...)
}
