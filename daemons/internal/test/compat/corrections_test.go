package compat_test

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

// correctionsFile lists the intended incompatibilities. Each entry has one or more incompatibilities, exactly as the check prints
// them, followed by the reason on indented lines. Lines that begin with # are comments.
const correctionsFile = "testdata/corrections.txt"

// corrections holds the intended incompatibilities and records which of them the check found.
type corrections struct {
	mu    sync.Mutex
	found map[string]bool
	kinds map[string]bool // the kinds of interface that were compared
}

func readCorrections(t *testing.T) *corrections {
	t.Helper()

	raw, err := os.ReadFile(correctionsFile)
	if err != nil {
		t.Fatal(err)
	}

	reasons, problem := parseCorrections(string(raw))
	if problem != "" {
		t.Fatalf("parse %s: %s", correctionsFile, problem)
	}

	c := &corrections{found: map[string]bool{}, kinds: map[string]bool{}}
	for loss := range reasons {
		c.found[loss] = false
	}

	return c
}

// parseCorrections returns the reason for each listed incompatibility, or a description of the first syntax error.
func parseCorrections(file string) (reasons map[string]string, problem string) {
	reasons = map[string]string{}
	var together []string // the incompatibilities that share the next reason
	explained := false

	for line := range strings.Lines(file) {
		words := strings.TrimSpace(line)
		switch {
		case words == "" || strings.HasPrefix(line, "#"):
		case line[0] != ' ' && line[0] != '\t':
			if _, twice := reasons[words]; twice {
				return nil, "listed twice: " + words
			}
			if explained {
				together, explained = nil, false
			}
			together, reasons[words] = append(together, words), ""
		case together == nil:
			return nil, "a reason without a loss: " + words
		default:
			explained = true
			for _, loss := range together {
				reasons[loss] += words + " "
			}
		}
	}

	for _, loss := range slices.Sorted(maps.Keys(reasons)) {
		if reasons[loss] == "" {
			return nil, "write the reason on an indented line below: " + loss
		}
	}

	return reasons, ""
}

// check fails the test for each incompatibility that is not listed as intended.
func (c *corrections) check(t *testing.T, release, kind string, lost []string) {
	t.Helper()

	c.mu.Lock()
	defer c.mu.Unlock()

	c.kinds[kind] = true

	advice := "Keep it working: leave an old name as an alias, and put a new method in a new interface. If the old behaviour was wrong"
	if kind == "documents" {
		advice = "Restore the key or value, because that baseline's code stores or sends it. If nothing that is stored or sent has changed"
	}

	for _, line := range lost {
		line = kind + ": " + line
		if _, meant := c.found[line]; meant {
			c.found[line] = true
			continue
		}

		t.Errorf("incompatible change since the baseline %s:\n%s\n    %s, add the line above with its reason to "+
			"daemons/internal/test/compat/%s (docs/contributor/compatibility-check.md).", filepath.Base(release), line, advice, correctionsFile)
	}
}

// reportUnused fails the test for each entry that matched no incompatibility.
func (c *corrections) reportUnused(t *testing.T) {
	t.Helper()

	for loss, found := range c.found {
		kind, _, _ := strings.Cut(loss, ": ")
		known := describers[kind] != nil || checkers[kind] != nil
		if !found && (c.kinds[kind] || !known) {
			t.Errorf("%s has an entry that matches nothing, remove it:\n%s", correctionsFile, loss)
		}
	}
}

// Every listed incompatibility needs a reason, and several may share the same reason.
func TestParseCorrections(t *testing.T) {
	t.Parallel()

	got, problem := parseCorrections("# comment\n\noptions: a: is gone\n    Nobody\n    read it.\n\nb\nc\n    Wrong.\n")
	if want := map[string]string{"options: a: is gone": "Nobody read it. ", "b": "Wrong. ", "c": "Wrong. "}; problem != "" || !maps.Equal(got, want) {
		t.Errorf("got %v, %s", got, problem)
	}

	for file, want := range map[string]string{
		"a\n":               "write the reason",
		"  b\n":             "without a loss",
		"a\n  b\na\n  b\n":  "listed twice",
		"a\n  b\nc\n# d\n ": "below: c",
	} {
		if _, problem := parseCorrections(file); !strings.Contains(problem, want) {
			t.Errorf("%q: %q, want %q", file, problem, want)
		}
	}
}
