//go:build integration

package driverkit_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/test/compat"
)

// release names the directory that holds the programs of one version.
type release string

const (
	previous release = "previous" // the newest release
	current  release = "current"  // this tree
)

const simagentDir = "daemons/internal/test/driverkit/testdata/simagent"

// buildReleases builds the programs of both releases and returns the parent of their directories.
func buildReleases(t *testing.T) string {
	t.Helper()

	root, commit, source, dir := moduleRoot(t), compat.NewestRelease(), t.TempDir(), t.TempDir()
	run := func(dir string, args ...string) error {
		cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
		cmd.Dir, cmd.Stderr = dir, t.Output()
		return cmd.Run()
	}

	if err := run(root, "git", "cat-file", "-e", commit+"^{commit}"); err != nil {
		t.Skipf("release %s is not in the git history (%v); use a full clone, or run git fetch --unshallow", commit, err)
	}

	build := func(r release) []string {
		return []string{
			"go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", filepath.Join(dir, string(r)) + "/", "./" + simagentDir,
			"./daemons/cyborg-agent", "./daemons/cyborg-api", "./daemons/cyborg-conductor", "./daemons/cyborg-dbsync", "./daemons/cyborg-manage",
		}
	}

	mustRun := func(dir string, args ...string) {
		if err := run(dir, args...); err != nil {
			t.Fatalf("run %v: %v", args, err)
		}
	}

	mustRun(root, "git", "archive", "-o", filepath.Join(source, "release.tar"), commit)
	mustRun(source, "tar", "-xf", "release.tar")

	if _, err := os.Stat(filepath.Join(source, simagentDir)); err != nil { // a release that has the program keeps its own
		mustRun(root, "cp", "-r", "--parents", simagentDir, source)
	}

	withToolchain := []string{"env", "GOTOOLCHAIN=" + compat.Toolchain()}
	mustRun(source, append(withToolchain, build(previous)...)...)
	mustRun(root, append(build(current), "./daemons/cyborg-status")...)
	return dir
}
