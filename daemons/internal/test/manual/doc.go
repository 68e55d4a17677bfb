// Package manual lets a test follow a page of the operator's manual.
//
// A page has three kinds of steps: a command, indented by four or more spaces; configuration, in a fenced block of the language
// "ini"; and output, in a fenced block of the language "text". Other blocks are ignored.
//
// [Open] takes the function that runs the commands. The test calls [Page.RunThrough] to advance, and does between those calls what
// the page describes in prose. Output that follows a command is compared with what the command has printed. The test fails if it
// ends before it has reached every command and output.
//
// docs/contributor/testing.md has the conventions for the authors of pages.
package manual
