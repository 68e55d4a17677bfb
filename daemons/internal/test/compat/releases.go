package compat

import (
	_ "embed" // for releases.txt and toolchain.txt
	"go/version"
	"runtime"
	"strings"
)

// releases lists the released commits, oldest first. `make baseline` appends to it.
//
//go:embed releases.txt
var releases string

// NewestRelease returns the commit of the newest release.
func NewestRelease() string {
	commits := strings.Fields(releases)
	return commits[len(commits)-1]
}

// toolchain names the Go with which `make baseline` records a release.
//
//go:embed toolchain.txt
var toolchain string

// Toolchain returns the GOTOOLCHAIN for commands that build a release or compare its types. A newer major release of Go
// may not compile it, and may have moved types of the standard library.
func Toolchain() string {
	recorded := strings.TrimSpace(toolchain)
	if version.Lang(recorded) == version.Lang(runtime.Version()) {
		return "local" // needs no download, and shares the build cache
	}

	return recorded
}
