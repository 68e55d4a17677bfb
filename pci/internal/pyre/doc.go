// Package pyre matches the regular expressions of Python's re module (3.14) against the fields of PCI addresses.
//
// Operators write these patterns for Python Cyborg. Go's regexp silently interprets some differently and does not
// support others, so this package has its own parser and backtracking matcher for Python's syntax.
//
// A subject is one to four lower-case hexadecimal digits, so a character set is a 16-bit mask. This also simplifies
// several constructs: "." and \w always match, \s never matches, "$" and \Z match only at the end, and the flags a, u,
// m and s have no effect.
package pyre
