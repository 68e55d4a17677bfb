package docs_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var namedTest = regexp.MustCompile("`([a-z0-9/]+)` (Test\\w+)")

// TestSentences holds the tables at the end of the pages that follow a specification: each sentence of its Testing section
// has a test, and every test exists.
func TestSentences(t *testing.T) {
	t.Parallel()
	for page, sentences := range map[string]int{"library/indirection.md": 22, "operator/pci.md": 32} {
		t.Run(page, func(t *testing.T) {
			t.Parallel()
			text, err := os.ReadFile(page)
			if err != nil {
				t.Fatal(err)
			}
			_, table, ok := strings.Cut(string(text), "| sentence | tests |\n|---|---|\n")
			if !ok {
				t.Fatal("the table is gone")
			}
			rows := strings.Split(strings.TrimSpace(table), "\n")
			if len(rows) != sentences {
				t.Errorf("%d sentences, want %d", len(rows), sentences)
			}
			tests := map[string]map[string]bool{}
			for _, row := range rows {
				sentence(t, row, tests)
			}
		})
	}
}

// sentence checks a row; tests are those of the packages that were read.
func sentence(t *testing.T, row string, tests map[string]map[string]bool) {
	t.Helper()
	cells := strings.Split(strings.Trim(row, "| "), " | ")
	if len(cells) != 2 {
		t.Errorf("not a row of two cells: %s", row)
		return
	}
	found := namedTest.FindAllStringSubmatch(cells[1], -1)
	if len(found) == 0 && !strings.HasPrefix(cells[1], "none: ") {
		t.Errorf("no test for: %s", cells[0])
	}
	for _, m := range found {
		if tests[m[1]] == nil {
			tests[m[1]] = testsOf(t, m[1])
		}
		if !tests[m[1]][m[2]] {
			t.Errorf("%s has no %s, named for: %s", m[1], m[2], cells[0])
		}
	}
}

// testsOf lists the test functions of a package.
func testsOf(t *testing.T, dir string) map[string]bool {
	t.Helper()
	files, err := filepath.Glob(filepath.Join("..", filepath.FromSlash(dir), "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]bool{}
	for _, file := range files {
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range parsed.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Recv == nil && strings.HasPrefix(f.Name.Name, "Test") {
				found[f.Name.Name] = true
			}
		}
	}
	return found
}
