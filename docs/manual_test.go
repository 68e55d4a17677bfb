package docs_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode"
)

// operatorWords is the maximum number of hand-written words in the operators' manual.
const operatorWords = 20_000

// countWords counts the words of prose, tables and commands alike, but not the punctuation of Markdown.
func countWords(text string) (n int) {
	for word := range strings.FieldsSeq(text) {
		if strings.ContainsFunc(word, func(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }) {
			n++
		}
	}
	return n
}

func TestOperatorManualFitsItsWordBudget(t *testing.T) {
	t.Parallel()
	if n := countWords("## A title\n\n| `an-option` | 15 s |\n|---|---|\n"); n != 5 {
		t.Errorf("the sample has %d words, want 5", n)
	}
	words := 0
	for _, name := range pages(t) {
		if text := read(t, name); strings.HasPrefix(name, "operator") && !strings.HasPrefix(text, "<!-- Generated") {
			words += countWords(text)
		}
	}
	t.Logf("%d hand-written words", words)
	if words == 0 || words > operatorWords {
		t.Errorf("docs/operator has %d hand-written words, want 1 to %d; link to a fact instead of repeating it", words, operatorWords)
	}
}

func TestEveryPageIsWithinTwoClicksOfTheReadme(t *testing.T) {
	t.Parallel()
	if !strings.Contains(read(t, "../README.md"), "](docs/README.md)") {
		t.Error("README.md has no link to the index")
	}
	index := read(t, "README.md")
	for _, name := range pages(t) {
		name = filepath.ToSlash(name)
		if !strings.HasPrefix(name, "../") && name != "README.md" && !strings.Contains(index, "]("+name+")") {
			t.Errorf("docs/README.md has no link to %s", name)
		}
	}
}

// A test that follows a page opens it by name, so the name ends a string in the test's source.
func TestOperatorPagesWithCommandsAreOpenedByATest(t *testing.T) {
	t.Parallel()
	var tests strings.Builder
	goFiles(t, func(path string) {
		if strings.HasPrefix(path, filepath.Join("..", "daemons")) && strings.HasSuffix(path, "_test.go") {
			tests.WriteString(read(t, path))
		}
	})
	command := regexp.MustCompile(`(?m)^ {4,}(cyborg-|openstack |systemctl )`)
	for _, name := range pages(t) {
		needsKolla := filepath.Base(name) == "containers.md" // the page says that no test deploys its settings
		if filepath.Dir(name) != "operator" || needsKolla || !command.MatchString(read(t, name)) {
			continue
		}
		if !regexp.MustCompile(`["/]` + regexp.QuoteMeta(filepath.Base(name)) + `"`).MatchString(tests.String()) {
			t.Errorf("no test runs the commands of docs/%s; see docs/contributor/testing.md", name)
		}
	}
}
