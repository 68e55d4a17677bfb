package cardserial

import (
	"encoding/hex"
	"slices"
	"strings"
	"unicode"
)

// minPatternLength is the length from which a repeated or counting value is a pattern, and not a short serial number.
const minPatternLength = 6

// WithoutPlaceholders returns n without the values for which [IsPlaceholder] is true. It keeps a single character, because
// callers of pci.Reidentify may number their cards from 0.
func (n Numbers) WithoutPlaceholders() Numbers {
	if len(n.DSN) > 1 && IsPlaceholder(n.DSN) {
		n.DSN = ""
	}
	if len(n.Attribute) > 1 && IsPlaceholder(n.Attribute) {
		n.Attribute = ""
	}
	return n
}

// IsPlaceholder reports whether a value is one that cards show if their serial number was never programmed, or if they
// have no power. It is true for the empty string.
func IsPlaceholder(value string) bool {
	text := strings.Map(keepAlphanumeric, strings.TrimPrefix(strings.ToLower(value), "0x"))
	switch text {
	case "na", "none", "null", "unknown", "notspecified", "notavailable", "defaultstring", "tobefilledbyoem":
		return true
	case "0000000101000a35", "01000000684ce000", "00000000002db048": // Xilinx's PCIe cores, Realtek's controllers and NVIDIA's GB10
		return true
	}
	isErasedMemory := len(value) > 1 && strings.ReplaceAll(value, "\xff", "") == ""
	return isErasedMemory || isBlank(text) || isPattern(text) || isBareVendorPrefix(strings.ToLower(value))
}

// isBareVendorPrefix reports whether a PCIe serial number has a vendor's prefix and no number of its own. Cards show it in either
// byte order.
func isBareVendorPrefix(value string) bool {
	if !pcieFormat.MatchString(value) {
		return false
	}
	number, _ := hex.DecodeString(strings.ReplaceAll(value, "-", "")) // the format admits only pairs of digits
	reversed := slices.Clone(number)
	slices.Reverse(reversed)
	return hasOnlyOUI(number) || hasOnlyOUI(reversed)
}

// hasOnlyOUI reports whether an EUI-64 is blank after its organizationally unique identifier.
func hasOnlyOUI(eui []byte) bool {
	const localOrMulticast = 0x03
	isAssignable := eui[0]&localOrMulticast == 0
	mayBeCounter := eui[2] == 0 // the value of a card that is numbered from 1 fits into two bytes
	// A MAC address becomes an EUI-64 by the insertion of ff-ff or ff-fe.
	isRestBlank := slices.Contains([]string{"0000000000", "ffff000000", "fffe000000"}, hex.EncodeToString(eui[3:]))
	return isAssignable && !mayBeCounter && isRestBlank
}

// keepAlphanumeric also keeps the replacement of an invalid byte, so that a binary serial number does not become empty.
func keepAlphanumeric(r rune) rune {
	if unicode.IsLetter(r) || unicode.IsDigit(r) || r == unicode.ReplacementChar {
		return r
	}
	return -1
}

// isBlank reports whether all bytes are zeros or ones. It allows the byte fe, with which a blank MAC address becomes an EUI-64.
func isBlank(text string) bool {
	switch {
	case strings.Trim(text, "0") == "":
		return true
	case len(text) <= len("ff"): // a single byte can be ones by chance
		return false
	case strings.Trim(text, "f") == "":
		return true
	}
	for pair := range slices.Chunk([]byte(text), 2) {
		if digits := string(pair); digits != "00" && digits != "ff" && digits != "fe" {
			return false
		}
	}
	return true
}

// isPattern reports whether a value repeats one byte, or counts upwards from 0 or 1.
func isPattern(text string) bool {
	if len(text) < minPatternLength {
		return false
	}
	if repeatsFirstByte := text[2:] == text[:len(text)-2]; repeatsFirstByte {
		return true
	}
	countsIn := func(digits string) bool {
		return strings.HasPrefix(digits, text) || strings.HasPrefix(digits[1:], text)
	}
	return countsIn("0123456789abcdef0") || countsIn("01234567890123456789") || text == "1234567812345678"
}
