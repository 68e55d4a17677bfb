package compat_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
)

// valuesFile holds the JSON that a release wrote for each exported type, and could read again.
const valuesFile = "values.json"

var valuesTree = flag.String("values-tree", "../../../..", "root of the source tree whose code writes and reads "+valuesFile)

// valueSample is the JSON of one value, as the program in testdata/values prints it.
type valueSample struct {
	Written   string `json:"written"`
	Rewritten string `json:"rewritten,omitempty"`
	Error     string `json:"error,omitempty"`
}

// checkValues decodes the JSON of each release. The result must hold everything that the release itself read from it.
func checkValues(t *testing.T, known *corrections) {
	t.Helper()

	if *apidiff == "" {
		t.Skip("make compat reads the JSON of exported types")
	}

	program := buildValuesProgram(t)
	if *record != "" {
		writeJSON(t, filepath.Join(*record, valuesFile), runValuesProgram(t, program, "write", nil))
		return
	}

	for _, release := range releases(t, valuesFile) {
		file := filepath.Join(release, valuesFile)
		var released map[string][]valueSample
		decodeFile(t, file, &released)

		raw, err := os.ReadFile(file)
		testutil.Must(t, err)

		now := runValuesProgram(t, program, "read", bytes.NewReader(raw)) // apidiff reports removed types
		if len(now) < len(released)*9/10 {
			t.Errorf("%s: only %d of %d types were read", file, len(now), len(released))
		}

		var lost []string
		for name, samples := range now {
			for i, sample := range samples {
				lost = append(lost, findValueLosses(t, name, released[name][i], sample)...)
			}
		}

		slices.Sort(lost)
		known.check(t, release, "values", slices.Compact(lost))
	}
}

// findValueLosses compares two readings of the same JSON. A refusal is identified by its message alone, because it
// recurs in every type that contains the refusing one.
func findValueLosses(t *testing.T, name string, released, now valueSample) (lost []string) {
	t.Helper()

	if now.Error != "" {
		return []string{"refused: " + now.Error}
	}

	was, is := listLeaves(t, released), listLeaves(t, now)
	for _, path := range slices.Sorted(maps.Keys(was)) {
		if is[path] != was[path] {
			lost = append(lost, fmt.Sprintf("%s%s: was %s, is %s", name, path, was[path], cmp.Or(is[path], "gone")))
		}
	}

	return lost
}

// listLeaves returns the strings, numbers and booleans that were read from a sample, by path.
func listLeaves(t *testing.T, s valueSample) map[string]string {
	t.Helper()

	var document any
	testutil.Must(t, json.Unmarshal([]byte(cmp.Or(s.Rewritten, s.Written)), &document))

	leaves := map[string]string{}
	var walk func(path string, v any)
	walk = func(path string, v any) {
		switch v := v.(type) {
		case nil:
		case map[string]any:
			for key, member := range v {
				walk(path+"."+key, member)
			}
		case []any:
			for i, member := range v {
				walk(fmt.Sprintf("%s[%d]", path, i), member)
			}
		default:
			leaves[path] = formatJSON(v)
		}
	}

	walk("", document)
	return leaves
}

func runValuesProgram(t *testing.T, program, mode string, input io.Reader) (samples map[string][]valueSample) {
	t.Helper()

	cmd := exec.CommandContext(t.Context(), program, mode)
	cmd.Stdin = input
	cmd.Stderr = t.Output()

	out, err := cmd.Output()
	testutil.Must(t, err)

	testutil.Must(t, json.Unmarshal(out, &samples))
	return samples
}

// buildValuesProgram compiles testdata/values against the packages of valuesTree, and returns the program's path.
func buildValuesProgram(t *testing.T) string {
	t.Helper()

	dir := t.TempDir()
	testutil.Must(t, os.CopyFS(dir, os.DirFS("testdata/values")))
	writeFiles(t, dir, map[string]string{"types.go": generateTypeTable(t)})

	sources, err := filepath.Glob(filepath.Join(dir, "*.go"))
	testutil.Must(t, err)

	program := filepath.Join(dir, "values.exe")
	runGo(t, append([]string{"build", "-ldflags=-s -w", "-o", program}, sources...)...)
	return program
}

// runGo runs the go command in valuesTree and returns its output.
func runGo(t *testing.T, args ...string) []byte {
	t.Helper()

	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir = *valuesTree
	cmd.Stderr = t.Output()

	out, err := cmd.Output()
	testutil.Must(t, err)
	return out
}

// notLibrary matches the module-relative paths of packages that programs cannot or do not import.
var notLibrary = regexp.MustCompile(`(^|/)internal(/|$)|^(bench|docs|examples)(/|$)`)

// generateTypeTable returns a Go file that lists the exported types of the importable packages.
func generateTypeTable(t *testing.T) string {
	t.Helper()

	var imports, table strings.Builder
	packages := json.NewDecoder(bytes.NewReader(runGo(t, "list", "-json=Name,ImportPath,Dir,GoFiles", "./...")))
	for n := 0; packages.More(); n++ {
		var p listedPackage
		testutil.Must(t, packages.Decode(&p))

		path := strings.TrimPrefix(p.ImportPath, module+"/")
		if p.Name == "main" || notLibrary.MatchString(path) {
			continue
		}

		var names []string
		for _, file := range p.GoFiles {
			names = append(names, listExportedTypes(t, filepath.Join(p.Dir, file))...)
		}

		if len(names) > 0 {
			fmt.Fprintf(&imports, "import p%d %q\n", n, p.ImportPath)
		}

		for _, name := range names {
			fmt.Fprintf(&table, "%q: reflect.TypeFor[p%d.%s](),\n", path+"."+name, n, name)
		}
	}

	return fmt.Sprintf("package main\nimport \"reflect\"\n%svar exportedTypes = map[string]reflect.Type{\n%s}\n", &imports, &table)
}

// listExportedTypes returns the exported types of a file, without interfaces, functions and generic types.
func listExportedTypes(t *testing.T, file string) (names []string) {
	t.Helper()

	parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
	testutil.Must(t, err)

	ast.Inspect(parsed, func(n ast.Node) bool {
		if spec, ok := n.(*ast.TypeSpec); ok && spec.Name.IsExported() && spec.TypeParams == nil {
			switch spec.Type.(type) {
			case *ast.InterfaceType, *ast.FuncType:
			default:
				names = append(names, spec.Name.Name)
			}
		}

		_, isFunction := n.(*ast.FuncDecl)
		return !isFunction
	})

	return names
}

func TestFindValueLossesReportsRefusedChangedAndDroppedValues(t *testing.T) {
	t.Parallel()

	released := valueSample{Written: `{"a": 1, "b": ["x"], "c": {}, "d": true}`, Rewritten: `{"a": 1, "b": ["x"], "c": {}}`}
	for _, c := range []struct {
		now  valueSample
		want []string
	}{
		{valueSample{Written: released.Written}, nil},
		{valueSample{Rewritten: `{"a": 1, "b": ["x"], "c": "unknown", "new": 2}`}, nil},
		{valueSample{Rewritten: `{"a": 2, "b": []}`}, []string{"T.a: was 1, is 2", `T.b[0]: was "x", is gone`}},
		{valueSample{Error: "no"}, []string{"refused: no"}},
	} {
		if got := findValueLosses(t, "T", released, c.now); !slices.Equal(got, c.want) {
			t.Errorf("%+v: lost %q, want %q", c.now, got, c.want)
		}
	}
}
