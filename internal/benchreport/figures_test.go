package benchreport

import (
	"math"
	"testing"
)

func TestStatistics(t *testing.T) {
	square := []Point{{X: 1, Y: 3}, {X: 2, Y: 12}, {X: 10, Y: 300}}
	for name, tt := range map[string]struct{ got, want float64 }{
		"odd median":  {Median([]float64{9, 1, 2}), 2},
		"even median": {Median([]float64{9, 1, 2, 4}), 3},
		"exponent":    {Exponent(square), 2},
	} {
		if !(math.Abs(tt.got-tt.want) < 1e-6) {
			t.Errorf("%s = %v, want %v", name, tt.got, tt.want)
		}
	}
}

func TestFigureShowsTheRangeOfItsRounds(t *testing.T) {
	for want, got := range map[string]string{
		"2 (0.5 to 3)":        Ratio([]float64{2, 30, 4}, []float64{1, 10, 8}).Text(""),
		"2":                   Ratio([]float64{4}, []float64{2}).Text(""),
		"1 s (500 ms to 4 s)": Summarize([]float64{4, 0.5, 1}).Text("s"),
		"3 (2 to 4)":          Highest([]Figure{{Value: 2, Low: 1, High: 9}, {Value: 3, Low: 2, High: 4}}).Text(""),
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestFormatSeconds(t *testing.T) {
	for value, want := range map[float64]string{0.00012345: "0.123 ms", 0.5: "500 ms", 1.234: "1.23 s", 99.99: "100 s", 1234567.8: "1,234,568 s"} {
		if got := Format(value, "s"); got != want {
			t.Errorf("Format(%v) = %q, want %q", value, got, want)
		}
	}
}
