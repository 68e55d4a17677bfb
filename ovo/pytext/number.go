package pytext

import (
	"math"
	"math/big"
	"strconv"
	"strings"
	"unicode"
)

// MaxDigits is Python's limit on the number of digits in conversions between strings and integers.
const MaxDigits = 4300

// ValueError is the ValueError that Python raises for an invalid number.
type ValueError struct {
	// Message is Python's error message.
	Message string
}

func (e *ValueError) Error() string { return e.Message }

// ParseInt implements int(text). It allows surrounding white space, one sign, single underscores between digits, and
// decimal digits of any script. Errors have type [*ValueError].
func ParseInt(text string) (*big.Int, error) {
	s := asciiNumber(text)
	digits := trimSign(s)
	if !hasValidUnderscores(digits) || strings.Trim(digits, "0123456789_") != "" {
		return nil, &ValueError{"invalid literal for int() with base 10: " + Repr(text)}
	}

	if n := len(digits) - strings.Count(digits, "_"); n > MaxDigits {
		return nil, &ValueError{
			"Exceeds the limit (4300 digits) for integer string conversion: value has " + strconv.Itoa(n) + " digits",
		}
	}

	i, _ := new(big.Int).SetString(strings.ReplaceAll(s, "_", ""), 10)
	return i, nil
}

// ParseFloat implements float(text). An out-of-range number becomes an infinity. Errors have type [*ValueError].
func ParseFloat(text string) (float64, error) {
	s := asciiNumber(text)
	digits := trimSign(s)
	if strings.EqualFold(digits, "nan") {
		return math.NaN(), nil // strconv rejects a signed NaN
	}

	f, err := strconv.ParseFloat(strings.ReplaceAll(s, "_", ""), 64)
	// Unlike Python, strconv accepts hexadecimal numbers.
	if (err != nil && !math.IsInf(f, 0)) || !hasValidUnderscores(digits) || strings.ContainsAny(digits, "xX") {
		return 0, &ValueError{"could not convert string to float: " + Repr(text)}
	}

	return f, nil
}

// trimSign removes one leading sign.
func trimSign(s string) string {
	if s != "" && (s[0] == '+' || s[0] == '-') {
		return s[1:]
	}
	return s
}

// hasValidUnderscores reports whether s is non-empty and has underscores only between digits.
func hasValidUnderscores(s string) bool {
	digit := func(i int) bool { return i >= 0 && i < len(s) && '0' <= s[i] && s[i] <= '9' }
	for i := range len(s) {
		if s[i] == '_' && (!digit(i-1) || !digit(i+1)) {
			return false
		}
	}

	return s != ""
}

// asciiNumber trims white space and converts decimal digits of other scripts to ASCII, as Python does before parsing a
// number.
func asciiNumber(s string) string { return strings.Map(asciiDigit, strings.TrimSpace(s)) }

// IsSpace reports whether r is white space for str.strip() and \s. This includes U+001C to U+001F, which are not
// trimmed from numbers.
func IsSpace(r rune) bool { return unicode.IsSpace(r) || (r >= 0x1c && r <= 0x1f) }

// TrimSpace removes leading and trailing white space, like Python's str.strip().
func TrimSpace(text string) string { return strings.TrimFunc(text, IsSpace) }
