package docs_test

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// goFiles calls f for every Go file of the module.
func goFiles(t *testing.T, f func(path string)) {
	t.Helper()

	err := filepath.WalkDir("..", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (d.Name() == "testdata" || d.Name() == "bin" || strings.HasPrefix(d.Name(), ".") && d.Name() != "..") {
			return filepath.SkipDir
		}

		if strings.HasSuffix(path, ".go") {
			f(path)
		}

		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// mainLines is the maximum length of a main package, comments and blank lines included.
const mainLines = 60

func TestMainPackagesAreShort(t *testing.T) {
	t.Parallel()

	lines := map[string]int{}
	goFiles(t, func(path string) {
		dir := filepath.Dir(path)
		if !strings.HasPrefix(dir, filepath.Join("..", "daemons", "cyborg-")) || strings.HasSuffix(path, "_test.go") {
			return
		}

		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}

		lines[dir] += bytes.Count(text, []byte("\n"))
	})

	if len(lines) == 0 {
		t.Fatal("no main package was found")
	}

	for dir, n := range lines {
		if n > mainLines {
			t.Errorf("%s has %d lines, at most %d are allowed: move the rest into a package", dir, n, mainLines)
		}
	}
}

// TestNoWorkAtPackageStart forbids init functions and package variables initialized by calling a function literal.
func TestNoWorkAtPackageStart(t *testing.T) {
	t.Parallel()

	goFiles(t, func(path string) {
		if strings.HasSuffix(path, "_test.go") {
			return
		}

		files := token.NewFileSet()
		parsed, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}

		for _, d := range parsed.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Recv == nil && f.Name.Name == "init" {
				t.Errorf("%s: code runs during package initialization", files.Position(f.Pos()))
			}

			variables, ok := d.(*ast.GenDecl)
			if !ok || variables.Tok != token.VAR {
				continue
			}

			ast.Inspect(variables, func(n ast.Node) bool {
				if call, ok := n.(*ast.CallExpr); ok {
					if _, literal := call.Fun.(*ast.FuncLit); literal {
						t.Errorf("%s: code runs during package initialization", files.Position(call.Pos()))
					}
				}
				_, body := n.(*ast.FuncLit)
				return !body
			})
		}
	})
}
