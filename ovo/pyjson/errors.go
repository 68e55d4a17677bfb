package pyjson

import (
	"errors"
	"fmt"
)

// MaxDepth is the deepest nesting of objects and arrays that a [Reader] follows.
const MaxDepth = 200

// ErrDepth says that objects and arrays are nested deeper than [MaxDepth] levels.
var ErrDepth = errors.New("nested deeper than 200 levels")

// SyntaxError reports malformed JSON. It corresponds to Python's JSONDecodeError, a ValueError.
type SyntaxError struct {
	Offset int    // byte offset in the document
	Reason string // the expected input
}

// Error returns the offset and the reason.
func (e *SyntaxError) Error() string {
	return fmt.Sprintf("malformed JSON at byte %d: %s", e.Offset, e.Reason)
}

// PythonClass is the Python exception that a peer would raise.
func (e *SyntaxError) PythonClass() string { return "ValueError" }

// TextError reports a string with invalid UTF-8 or an unpaired surrogate.
type TextError struct {
	Offset int    // byte offset in the document, or in the string when writing
	Reason string // description of the problem
}

// Error returns the offset and the reason.
func (e *TextError) Error() string {
	return fmt.Sprintf("unusable text at byte %d: %s", e.Offset, e.Reason)
}

// PythonClass is the Python exception that a peer would raise.
func (e *TextError) PythonClass() string { return "ValueError" }

// DuplicateKeyError reports a duplicate key in an object. Python silently keeps the last value.
type DuplicateKeyError struct {
	Key string
}

// Error returns a message that includes the key.
func (e *DuplicateKeyError) Error() string { return fmt.Sprintf("duplicate key %q", e.Key) }

// PythonClass returns the closest Python exception. Python itself accepts duplicate keys.
func (e *DuplicateKeyError) PythonClass() string { return "ValueError" }
