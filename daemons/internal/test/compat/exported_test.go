package compat_test

import (
	"archive/zip"
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/test/compat"
)

const (
	module       = "github.com/go-cyborg/cyborg"
	exportedFile = "exported.zip" // the output of `apidiff -m -w`, without internal packages
)

// checkExported uses apidiff to compare the exported names of all importable packages. Adding a method to an interface
// is incompatible, because it breaks external implementations.
func checkExported(t *testing.T, known *corrections) {
	t.Helper()

	if *apidiff == "" {
		t.Skip("make compat compares exported names")
	}

	if *record != "" {
		thisModule.recordExported(t, filepath.Join(*record, exportedFile))
		return
	}

	for _, release := range releases(t, exportedFile) {
		known.check(t, release, "exported", thisModule.findLosses(t, filepath.Join(release, exportedFile)))
	}
}

// tree is the directory in which apidiff runs.
type tree string

const thisModule tree = "."

// findLosses returns the incompatible changes since the baseline in file.
func (at tree) findLosses(t *testing.T, file string) []string {
	t.Helper()
	file, err := filepath.Abs(file)
	if err != nil {
		t.Fatal(err)
	}
	return at.afterMoves(t, file, at.listChanges(t, "-m", file, module))
}

// listChanges returns the incompatible changes that apidiff reports.
func (at tree) listChanges(t *testing.T, args ...string) []string {
	t.Helper()

	var out []string
	for line := range strings.Lines(at.apidiff(t, append([]string{"-incompatible"}, args...)...)) {
		if change, ok := strings.CutPrefix(strings.TrimSpace(line), "- "); ok {
			out = append(out, change)
		}
	}

	return out
}

// apidiff runs apidiff with the platform and the Go of the baselines, because the types depend on both.
func (at tree) apidiff(t *testing.T, args ...string) string {
	t.Helper()

	cmd := exec.CommandContext(t.Context(), *apidiff, args...)
	cmd.Dir = string(at)
	cmd.Env = append(os.Environ(), "GOOS=linux", "GOARCH=amd64", "GOTOOLCHAIN="+compat.Toolchain())
	out, err := cmd.Output()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		t.Fatalf("apidiff %s: %v\n%s", strings.Join(args, " "), err, failed.Stderr)
	}
	if err != nil {
		t.Fatal(err)
	}

	return string(out)
}

// recordExported writes the exported names of this tree.
func (at tree) recordExported(t *testing.T, file string) {
	t.Helper()

	all := filepath.Join(t.TempDir(), exportedFile)
	at.apidiff(t, "-m", "-w", all, module)
	in, err := zip.OpenReader(all)
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()

	var b bytes.Buffer
	out := zip.NewWriter(&b)
	slices.SortFunc(in.File, func(a, b *zip.File) int { return strings.Compare(a.Name, b.Name) })

	for _, f := range in.File {
		if strings.Contains(f.Name, "/internal/") {
			continue
		}
		if err := out.Copy(f); err != nil {
			t.Fatal(err)
		}
	}

	if err := errors.Join(out.Close(), os.MkdirAll(filepath.Dir(file), 0o755)); err != nil {
		t.Fatal(err)
	}

	if err := os.WriteFile(file, b.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
}

// Removing a function or adding an interface method is incompatible, even for a moved type. Moving a type and leaving
// an alias is compatible, as are signatures that use the moved type.
func TestExported(t *testing.T) {
	t.Parallel()

	if *apidiff == "" {
		t.Skip("make compat compares exported names")
	}

	in, file := tree(t.TempDir()), filepath.Join(t.TempDir(), exportedFile)
	write := func(name, source string) {
		path := filepath.Join(string(in), name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(source), 0o600)); err != nil {
			t.Fatal(err)
		}
	}

	write("go.mod", "module "+module+"\n\ngo 1.24\n")

	write("things/things.go", `package things

type Tree struct{ Root string }

func (Tree) Expand() {}
func (Tree) Shrink() {}

type Driver interface{ Name() string }

type Config struct{ Tree Tree }

func Parse() *Tree { return nil }
func Gone()        {}
`)

	in.recordExported(t, file)
	if lost := in.findLosses(t, file); len(lost) != 0 {
		t.Errorf("lost although nothing changed: %q", lost)
	}

	write("things/things.go", `package things

import "`+module+`/moved"

type Tree = moved.Tree

type Driver interface{ Name() string; New() }

type Config struct{ Tree Tree }

func Parse() *moved.Tree { return nil }
func Added()             {}
`)

	write("moved/moved.go", "package moved\n\ntype Tree struct{ Root string }\n\nfunc (Tree) Expand() {}\n")
	want := []string{"./things.Driver.New: added", "./things.Gone: removed", "things in " + module + "/moved: Tree.Shrink: removed"}
	if lost := in.findLosses(t, file); !slices.Equal(lost, want) {
		t.Errorf("lost %q, want %q", lost, want)
	}
}
