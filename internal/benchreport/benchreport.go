// Package benchreport defines what a benchmark prints for docs/benchmarks.md, and the statistics behind its figures.
//
// A benchmark prints a Markdown section. Lines that start with "@target " or "@chart " hold a [Target] or a [Chart] as
// JSON. Command bench/page turns them into tables and SVG files.
package benchreport

import (
	"encoding/json"
	"iter"
	"os"
	"time"
)

// IsShort reports whether SHORT=1 asks for small sizes, which only check that a benchmark works.
func IsShort() bool { return os.Getenv("SHORT") == "1" }

// Rounds counts from 0 to n-1, but stops before a round that would probably end after the budget. It bounds the
// duration of a benchmark on a slow machine. The first round always runs.
func Rounds(n int, budget time.Duration) iter.Seq[int] {
	return func(yield func(int) bool) {
		start := time.Now()
		for i := range n {
			if !yield(i) || time.Since(start)/time.Duration(i+1)*time.Duration(i+2) > budget {
				return
			}
		}
	}
}

// Target is a measured figure with its limit. At most one of Min and Max is set.
type Target struct {
	Name string `json:"name"`
	Figure
	Unit string   `json:"unit,omitempty"`
	Min  *float64 `json:"min,omitempty"`
	Max  *float64 `json:"max,omitempty"`
	// IsHeadline lists the target in the summary of the page. Other targets are listed in their own section.
	IsHeadline bool `json:"headline,omitempty"`
}

// AtLeast returns a target with a lower limit.
func AtLeast(name string, f Figure, limit float64) Target {
	return Target{Name: name, Figure: f, Min: &limit}
}

// AtMost returns a target with an upper limit.
func AtMost(name string, f Figure, limit float64) Target {
	return Target{Name: name, Figure: f, Max: &limit}
}

// Headline returns a row of the summary that has no limit.
func Headline(name string, f Figure, unit string) Target {
	return Target{Name: name, Figure: f, Unit: unit, IsHeadline: true}
}

// InSummary returns the target as a row of the summary.
func (t Target) InSummary() Target {
	t.IsHeadline = true
	return t
}

// IsMet reports whether the value is within the limit.
func (t Target) IsMet() bool {
	return (t.Min == nil || t.Value >= *t.Min) && (t.Max == nil || t.Value <= *t.Max)
}

// String returns the line to print.
func (t Target) String() string { return encodeLine("@target", t) }

// Chart is a log-log chart over the number of devices.
type Chart struct {
	Name   string   `json:"name"` // file name without the extension
	Title  string   `json:"title"`
	Unit   string   `json:"unit"` // of the Y values; see [Format]
	Series []Series `json:"series"`
}

// String returns the line to print.
func (c Chart) String() string { return encodeLine("@chart", c) }

// Series is one line of a chart, ordered by X.
type Series struct {
	Name   string  `json:"name"`
	Points []Point `json:"points"`
}

// Point is a value Y for X devices.
type Point struct {
	X float64 `json:"x"`
	Y float64 `json:"y"`
}

// encodeLine puts an encoding error, such as for NaN, in place of the JSON. bench/page then rejects the line.
func encodeLine(keyword string, v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		return keyword + " " + err.Error()
	}
	return keyword + " " + string(text)
}
