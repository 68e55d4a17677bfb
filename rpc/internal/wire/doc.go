// Package wire reads and writes the message bodies of oslo.messaging: the envelope 2.0, requests, replies and failures.
//
// A body is nested JSON: its "oslo.message" member is a string that holds the message as JSON. A failure adds a third
// level, as a string inside a reply. This package parses only the top-level members of each level and leaves their
// values as raw JSON for the caller. Its output matches Python's byte for byte: ASCII only, a space after each comma
// and colon, and the same member order.
//
// Values are validated by [pyjson], which like Python accepts NaN and unpaired surrogates.
package wire
