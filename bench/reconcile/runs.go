package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/go-cyborg/cyborg/internal/benchreport"
)

const maxExponent = 1.15

// reportRuns shows how the cost of a whole run grows with the number of devices.
func reportRuns(c config) error {
	fmt.Printf(`
### Whole runs

A run reads, plans and applies a report on the in-memory store and Placement. "Half held" is an empty report while guests hold
every second device. "Outage" is a first report whose Placement writes fail. Small hosts are measured many at a time, so that
every size has the same heap and cold caches. Cells give time and allocated memory as medians of up to %d rounds; the exponents in the
summary are least-squares fits to their logarithms.

These runs exclude the conductor's capacity check, which the conductor and database benchmarks include. Two recovery paths are
not linear, because they need a fresh reading for each affected device: a concurrent change rereads the host's rows, and
removing a device whose provider is missing rereads the provider tree.
`, c.rounds)
	header := []string{"report"}
	for _, n := range c.devices {
		header = append(header, benchreport.Count(n)+" devices")
	}
	fmt.Println(benchreport.Header(header...))
	chart := benchreport.Chart{Name: "whole-runs", Title: "Whole run in memory", Unit: "s"}
	for _, s := range []struct{ name, id string }{
		{"first report", "first"}, {"1 % changed", "changed"}, {"all removed", "removed"}, {"half held", "held"}, {"outage", "outage"},
	} {
		bySize, err := measureBySize(c, "BenchmarkRun/report="+s.id)
		if err != nil {
			return err
		}
		row := []string{s.name}
		var times, bytes []benchreport.Point
		for i, n := range c.devices {
			row = append(row, bySize[i].String())
			times = append(times, benchreport.Point{X: float64(n), Y: benchreport.Median(bySize[i].seconds)})
			bytes = append(bytes, benchreport.Point{X: float64(n), Y: benchreport.Median(bySize[i].mebibytes)})
		}
		fmt.Println(benchreport.Row(row...))
		fmt.Println(benchreport.AtMost("whole run, "+s.name+": exponent of time", benchreport.Exponent(times), maxExponent))
		fmt.Println(benchreport.AtMost("whole run, "+s.name+": exponent of allocated bytes", benchreport.Exponent(bytes), maxExponent))
		chart.Series = append(chart.Series, benchreport.Series{Name: s.name, Points: times})
	}
	fmt.Println(chart)
	return nil
}

// reportAssess shows how the cost of the capacity decision grows with the number of devices.
func reportAssess(c config) error {
	fmt.Println("\n### Capacity\n\n`Assess` on a host where every eighth function is the parent of the next seven, and every second has a guest.")
	bySize, err := measureBySize(c, "BenchmarkAssess")
	if err != nil {
		return err
	}
	fmt.Println(benchreport.Header("devices", "time and allocated memory"))
	var times []benchreport.Point
	for i, n := range c.devices {
		fmt.Println(benchreport.Row(benchreport.Count(n), bySize[i].String()))
		times = append(times, benchreport.Point{X: float64(n), Y: benchreport.Median(bySize[i].seconds)})
	}
	fmt.Println(benchreport.AtMost("`Assess`: exponent of time", benchreport.Exponent(times), 1.1))
	return nil
}

func measureBySize(c config, benchmark string) ([]samples, error) {
	bySize := make([]samples, len(c.devices))
	for range benchreport.Rounds(c.rounds, 18*time.Second) {
		for i, n := range c.devices {
			name := fmt.Sprintf("%s/devices=%d", benchmark, n)
			if err := bySize[i].measure(c.binary, name, slices.Max(c.devices)/n); err != nil {
				return nil, err
			}
		}
	}
	return bySize, nil
}
