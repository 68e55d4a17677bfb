// Package redact helps to print values that hold a secret.
package redact

import (
	"fmt"
	"strings"
)

// Mask is printed instead of a secret.
const Mask = "***"

// Hide returns [Mask], or "" for an empty secret.
func Hide(secret string) string {
	if secret == "" {
		return ""
	}
	return Mask
}

// GoString formats the struct masked as %#v does, but under another type name.
func GoString(typeName string, masked any) string {
	_, fields, _ := strings.Cut(fmt.Sprintf("%#v", masked), "{")
	return typeName + "{" + fields
}
