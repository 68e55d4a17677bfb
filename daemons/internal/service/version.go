package service

import (
	"regexp"
	"runtime/debug"
)

// Release is the version of this source tree: the newest one in CHANGELOG.md. docs/contributor/release.md says when it changes.
const Release = "v0.1.0"

// Version is [Release], with the commit behind a plus sign when this build was not made from the release itself and knows it.
func Version() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return Release
	}
	return versionOf(info)
}

// pseudoVersion is how Go names a commit that has no tag; the commit's name stands at the end.
var pseudoVersion = regexp.MustCompile(`-([0-9a-f]{12})(?:\+.*)?$`)

func versionOf(info *debug.BuildInfo) string {
	if info.Main.Version == Release {
		return Release
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" && len(s.Value) >= 12 {
			return Release + "+" + s.Value[:12]
		}
	}
	if commit := pseudoVersion.FindStringSubmatch(info.Main.Version); commit != nil {
		return Release + "+" + commit[1]
	}
	return Release
}
