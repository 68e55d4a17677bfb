// Package hwtext converts text from hardware and firmware, which may be any bytes, to text that JSON, RPC and databases
// keep unchanged. The results are stored and compared, so the conversion must never change.
package hwtext

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// marker precedes an escaped byte. It is not ASCII, so no text that follows the PCI, ACPI or NVMe standards contains it.
const marker = "¿"

// Escape returns text unchanged if it is UTF-8 without a NUL, as its own results are. Otherwise each byte that is not
// printable ASCII becomes "¿" and two hexadecimal digits, so that different texts stay different.
func Escape(text string) string {
	if utf8.ValidString(text) && !strings.Contains(text, "\x00") {
		return text
	}

	var escaped strings.Builder
	for _, b := range []byte(text) {
		if b < ' ' || b > '~' {
			fmt.Fprintf(&escaped, "%s%02x", marker, b)
		} else {
			escaped.WriteByte(b)
		}
	}

	return escaped.String()
}

// ReplaceInvalid replaces the bytes of a message that are not UTF-8 with U+FFFD, so that every release of Go writes the
// same JSON for it. Different texts can give the same result; use [Escape] for an identifier.
func ReplaceInvalid(message string) string { return strings.ToValidUTF8(message, "\ufffd") }

// DecodeField returns the escaped text of a padded field, such as a drive's serial number. Some drives put the padding in
// front. The text ends at a NUL, as it does in sysfs, so that the drive and the kernel give the same result.
func DecodeField(field string) string {
	text, _, _ := strings.Cut(strings.TrimLeft(field, " \x00"), "\x00")
	return Escape(strings.TrimSpace(text))
}
