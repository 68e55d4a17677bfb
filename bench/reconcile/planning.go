package main

import (
	"fmt"
	"time"

	"github.com/go-cyborg/cyborg/internal/benchreport"
)

// reportPlanning compares Diff and the managed-mode check with the baseline commit.
func reportPlanning(c config) error {
	handles := benchreport.Count(c.handles) + " handles"
	fmt.Printf("\n### Planning for %s\n\nTime and allocated memory, as medians of up to %d alternating rounds. Commit `%s` is built from the history in the same run.\n"+
		"The summary gives the median of the rounds' ratios, which can differ from the ratio of these medians.\n",
		handles, c.planRounds, c.commit)
	fmt.Println(benchreport.Header("operation", "current", "`"+c.commit+"`"))
	for _, op := range []struct {
		name, benchmark string
		iterations      int
		maxRatio        float64
	}{
		{"`Diff`, all new", "BenchmarkDiffAdded", 2, 1 / 2.5},
		{"managed-mode check", "BenchmarkManaged", 3, 1 / 2.5},
		{"`Diff`, unchanged", "BenchmarkDiff", 10, 1.1},
	} {
		var sides [2]samples
		binaries := [2]string{c.current, c.baseline}
		for round := range benchreport.Rounds(c.planRounds, time.Minute) {
			for _, i := range []int{round % 2, 1 - round%2} {
				if err := sides[i].measure(binaries[i], fmt.Sprintf("%s/handles=%d", op.benchmark, c.handles), op.iterations); err != nil {
					return err
				}
			}
		}
		fmt.Println(benchreport.Row(op.name, sides[0].String(), sides[1].String()))
		fmt.Println(benchreport.AtMost(fmt.Sprintf("%s, %s: time ÷ time at `%s`", op.name, handles, c.commit),
			benchreport.MedianRatio(sides[0].seconds, sides[1].seconds), op.maxRatio))
	}
	return nil
}
