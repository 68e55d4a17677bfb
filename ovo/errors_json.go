package ovo

import "github.com/go-cyborg/cyborg/ovo/pyjson"

// Aliases for the [pyjson] errors that [Registry.Decode] and [Serializer] return.
type (
	// SyntaxError reports malformed JSON and its offset.
	SyntaxError = pyjson.SyntaxError
	// DuplicateKeyError reports a duplicate key in an envelope, in object data or in a dict. Python silently keeps the
	// last value.
	DuplicateKeyError = pyjson.DuplicateKeyError
	// TextError reports a string with an unpaired surrogate or invalid UTF-8.
	TextError = pyjson.TextError
)

// ErrDepth reports nesting deeper than 200 levels.
var ErrDepth = pyjson.ErrDepth
