package benchreport

import (
	"math"
	"slices"
	"strconv"
	"strings"
)

// Median returns the median of at least one sample.
func Median(samples []float64) float64 {
	sorted := slices.Sorted(slices.Values(samples))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// MedianRatio returns the median of a[i]/b[i]. Dividing within each round cancels out changes in machine load.
func MedianRatio(a, b []float64) float64 {
	ratios := make([]float64, len(a))
	for i := range a {
		ratios[i] = a[i] / b[i]
	}
	return Median(ratios)
}

// Exponent returns the slope of a log-log least-squares fit through at least two points.
func Exponent(points []Point) float64 {
	var sx, sy, sxx, sxy float64
	for _, p := range points {
		x, y := math.Log(p.X), math.Log(p.Y)
		sx, sy, sxx, sxy = sx+x, sy+y, sxx+x*x, sxy+x*y
	}
	n := float64(len(points))
	return (n*sxy - sx*sy) / (n*sxx - sx*sx)
}

// Extrapolate continues the power law through the last two points to x.
func Extrapolate(points []Point, x float64) Point {
	last := points[len(points)-2:]
	return Point{X: x, Y: last[1].Y * math.Pow(x/last[1].X, Exponent(last)), Extrapolated: true}
}

// Format formats a value with three significant digits, or as a whole number from 100 up. Values below 1 in the unit
// "s" are shown as milliseconds.
func Format(value float64, unit string) string {
	if unit == "s" && value < 1 {
		value, unit = value*1000, "ms"
	}
	text := strconv.FormatFloat(value, 'g', 3, 64)
	if value >= 100 {
		text = strconv.FormatFloat(value, 'f', 0, 64)
		for i := len(text) - 3; i > 0; i -= 3 {
			text = text[:i] + "," + text[i:]
		}
	}
	return strings.TrimSpace(text + " " + unit)
}

// Count formats a whole number with thousands separators.
func Count(n int) string { return Format(float64(n), "") }

// Row formats a row of a Markdown table.
func Row(cells ...string) string { return "| " + strings.Join(cells, " | ") + " |" }

// Header formats an empty line and the header of a Markdown table.
func Header(cells ...string) string {
	return "\n" + Row(cells...) + "\n" + strings.Repeat("|---", len(cells)) + "|"
}
