package main

import (
	"encoding/xml"
	"fmt"
	"math"
	"os"
	"strings"
	"testing"

	"github.com/go-cyborg/cyborg/internal/benchreport"
)

func TestPublishedPageMatchesKeptResults(t *testing.T) {
	files, err := assemble(os.DirFS(".."), os.DirFS("../results"))
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range files {
		if got, err := os.ReadFile("../../docs/" + name); string(got) != want {
			t.Errorf("docs/%s is out of date (read error: %v); run make bench PARTS=page", name, err)
		}
	}
}

func TestSummaryComparesValuesWithLimits(t *testing.T) {
	for want, target := range map[string]benchreport.Target{
		"| ≤ 2 | 2 | met |":        benchreport.AtMost("n", 2, 2),
		"| ≤ 2 | 3 | **missed** |": benchreport.AtMost("n", 3, 2),
		"| ≥ 2 | 3 | met |":        benchreport.AtLeast("n", 3, 2),
		"| ≥ 2 | 1 | **missed** |": benchreport.AtLeast("n", 1, 2),
	} {
		p, err := parsePart("x", fmt.Sprintf("## X\n%s\n", target))
		if err != nil {
			t.Fatal(err)
		}
		if got := formatSummary([]*part{p}); !strings.Contains(got, want+" `make bench PARTS=x` |") {
			t.Errorf("summary lacks %q:\n%s", want, got)
		}
	}
}

func TestInvalidResultsAreRejected(t *testing.T) {
	for _, text := range []string{
		"",
		"## X\n@target {}",
		"## X\n" + benchreport.AtMost("n", math.NaN(), 1).String(),
		"## X\n@chart {}",
		"## X\n" + `@chart {"series": [{"points": [{"x": 1, "y": 1}, {"x": 2, "y": 0}]}]}`,
	} {
		if _, err := parsePart("x", text); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}

func TestChartIsLogarithmicAndMarksExtrapolation(t *testing.T) {
	points := []benchreport.Point{{X: 1, Y: 1}, {X: 10, Y: 10}, {X: 100, Y: 50, Extrapolated: true}}
	svg, err := drawChart(benchreport.Chart{Title: "a < b", Series: []benchreport.Series{{Name: "a & b", Points: points}}})
	if err != nil {
		t.Fatal(err)
	}
	var doc struct {
		Markers []struct {
			X    float64 `xml:"cx,attr"`
			Y    float64 `xml:"cy,attr"`
			Fill string  `xml:"fill,attr"`
		} `xml:"circle"`
	}
	if err := xml.Unmarshal([]byte(svg), &doc); err != nil {
		t.Fatal(err)
	}
	if m := doc.Markers[1]; m.X != (left+right)/2 || m.Y != (top+bottom)/2 || m.Fill == "none" {
		t.Errorf("marker of (10, 10) = %+v, want a filled one in the center", m)
	}
	if m := doc.Markers[2]; m.Fill != "none" {
		t.Errorf("extrapolated marker = %+v, want a hollow one", m)
	}
}
