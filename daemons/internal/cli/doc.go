// Package cli gives all programs one command-line convention: a tree of sub-commands, help with an example for each,
// -o json and --json on listings, and shell completion.
//
// A program declares its tree as a [Command] and calls [Program.Execute]. Cobra dispatches the command and provides
// completion. Package config parses the flags, because they follow oslo.config: they may appear anywhere on the line,
// may be abbreviated, and Boolean flags have a --no form.
package cli
