package pytext_test

import (
	"math"
	"math/big"
	"regexp"
	"strings"
	"testing"
	"unicode"

	"github.com/go-cyborg/cyborg/ovo/pytext"
)

// TestParseInt checks results against CPython's.
func TestParseInt(t *testing.T) {
	t.Parallel()

	for text, want := range map[string]string{
		"0":                    "0",
		"-0":                   "0",
		"007":                  "7",
		"+5":                   "5",
		" -5\n":                "-5",
		"1_000":                "1000",
		"٣٤":                   "34",
		"\u00a05":              "5",
		"99999999999999999999": "99999999999999999999",
		"\x1c٣":                "error",
		"\x1c3":                "error",
		"":                     "error",
		" ":                    "error",
		"+":                    "error",
		"--5":                  "error",
		"+-5":                  "error",
		"- 5":                  "error",
		"_5":                   "error",
		"5_":                   "error",
		"5__0":                 "error",
		"+_5":                  "error",
		"5.0":                  "error",
		"0x5":                  "error",
		"1e3":                  "error",
		"\U00010d41":           "1",     // new in Unicode 16
		"\U00011de1":           "error", // new in Unicode 17
		"five":                 "error",
		"²":                    "error",
		strings.Repeat("9", pytext.MaxDigits) + "0": "error",
	} {
		got := "error"
		if i, err := pytext.ParseInt(text); err == nil {
			got = i.String()
		}
		if got != want {
			t.Errorf("int(%q): got %s, want %s", text, got, want)
		}
	}
}

// TestParseFloat checks results against CPython's.
func TestParseFloat(t *testing.T) {
	t.Parallel()

	for text, want := range map[string]string{
		"5":         "5.0",
		" 5.\t":     "5.0",
		".5":        "0.5",
		"-0":        "-0.0",
		"1_0.0_1":   "10.01",
		"1e1_0":     "10000000000.0",
		"1E400":     "inf",
		"-1e400":    "-inf",
		"inf":       "inf",
		"-Infinity": "-inf",
		"+NaN":      "nan",
		"-nan":      "nan",
		"1e-400":    "0.0",
		"٣.٥":       "3.5",
		"":          "error",
		".":         "error",
		"1._5":      "error",
		"1_.5":      "error",
		"1e":        "error",
		"0x1p4":     "error",
		"in":        "error",
		"i_nf":      "error",
		"--1":       "error",
		"+-nan":     "error",
		"1e_5":      "error",
		"1 5":       "error",
	} {
		got := "error"
		if f, err := pytext.ParseFloat(text); err == nil {
			got, _ = pytext.Str(f)
		}
		if got != want {
			t.Errorf("float(%q): got %s, want %s", text, got, want)
		}
	}
}

// TestRepr checks results against CPython's.
func TestRepr(t *testing.T) {
	t.Parallel()

	for text, want := range map[string]string{
		"":                       `''`,
		"it's":                   `"it's"`,
		`"a" 'b'`:                `'"a" \'b\''`,
		"a\\b\n\r\t\x00\x7f":     `'a\\b\n\r\t\x00\x7f'`,
		"é😀":                     `'é😀'`,
		"\u00a0\u200b\U000e0001": `'\xa0\u200b\U000e0001'`,
		"\xff":                   `'\udcff'`,
	} {
		if got := pytext.Repr(text); got != want {
			t.Errorf("repr of %q: got %s, want %s", text, got, want)
		}
	}
}

func TestStr(t *testing.T) {
	t.Parallel()

	for _, c := range []struct {
		value any
		want  string
	}{
		{nil, "None"},
		{true, "True"},
		{false, "False"},
		{int64(-5), "-5"},
		{big.NewInt(7), "7"},
		{"a'b", "a'b"},
		{5.0, "5.0"},
		{1e16, "1e+16"},
		{123456789012345.0, "123456789012345.0"},
		{1e-5, "1e-05"},
		{1e-4, "0.0001"},
		{math.Copysign(0, -1), "-0.0"},
		{math.Inf(-1), "-inf"},
		{math.NaN(), "nan"},
	} {
		if got, ok := pytext.Str(c.value); got != c.want || !ok {
			t.Errorf("str of %#v: got %q, want %q", c.value, got, c.want)
		}
	}

	if got, ok := pytext.Str([]any{1}); got != "" || ok {
		t.Errorf("a list is taken for a scalar: %q", got)
	}
}

func TestStrNumber(t *testing.T) {
	t.Parallel()

	for number, want := range map[string]string{
		"7":                    "7",
		"-0":                   "0",
		"-0.0":                 "-0.0",
		"1.50":                 "1.5",
		"1e3":                  "1000.0",
		"1E400":                "inf",
		"-1e400":               "-inf",
		"1e-7":                 "1e-07",
		"12345678901234567890": "12345678901234567890",
	} {
		if got := pytext.StrNumber(number); got != want {
			t.Errorf("%s: got %s, want %s", number, got, want)
		}
	}
}

// FuzzNumber checks both parsers against the grammar in Python's manual.
func FuzzNumber(f *testing.F) {
	const digits = `[0-9]+(?:_[0-9]+)*`
	integer := regexp.MustCompile(`^[+-]?` + digits + `$`)
	float := regexp.MustCompile(`(?i)^[+-]?(?:inf|infinity|nan|` +
		`(?:` + digits + `\.?|` + digits + `\.` + digits + `|\.` + digits + `)(?:e[+-]?` + digits + `)?)$`)

	for _, text := range []string{"5", "+1_000", "1._5", ".5e-3", "infinity", "0x1p4", "1__0", "-nan", "0b1", "1_e5"} {
		f.Add(text)
	}

	f.Fuzz(func(t *testing.T, text string) {
		for _, r := range text {
			if r <= ' ' || r > '~' {
				t.Skip("white space and other scripts have cases of their own")
			}
		}

		if _, err := pytext.ParseInt(text); (err == nil) != (integer.MatchString(text) && len(text) <= pytext.MaxDigits) {
			t.Errorf("int(%q): %v", text, err)
		}

		if _, err := pytext.ParseFloat(text); (err == nil) != float.MatchString(text) {
			t.Errorf("float(%q): %v", text, err)
		}
	})
}

func TestParseIntReadsTheDigitsOfEveryScript(t *testing.T) {
	t.Parallel()

	var want int64
	for r := range unicode.MaxRune + 1 {
		if !unicode.IsDigit(r) || !pytext.Printable(r) {
			continue
		}

		if got, err := pytext.ParseInt(string(r)); err != nil || got.Int64() != want {
			t.Errorf("int(%+q) = %v, %v, want %d", r, got, err, want)
		}
		want = (want + 1) % 10
	}
}
