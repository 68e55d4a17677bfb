package compat_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
)

var (
	record  = flag.String("record", "", "record a release baseline of this tree in the given directory")
	apidiff = flag.String("apidiff", "", "path of apidiff; without it, the checks that need it or the built programs are skipped")
)

// describers maps each kind of public interface to the function that describes it. Each key is also the name of a
// baseline file.
var describers = map[string]func(*testing.T) any{
	"options":  describeOptions,
	"policies": describePolicies,
	"messages": describeMessages,
	"objects":  describeObjects,
	"metrics":  describeMetrics,
	"readyz":   describeConditions,
	"commands": describeCommands,
	"flags":    describeFlags,
	"manage":   describeManage,
	"routes":   describeRoutes,
	"formats":  describeFormats,
}

// checkers maps the remaining kinds to the functions that record and compare them.
var checkers = map[string]func(*testing.T, *corrections){
	"exported":      checkExported,
	"abbreviations": checkAbbreviations,
	"stored":        checkStored,
	"cloud":         checkStoredCloud,
	"libraries":     checkLibraryFiles,
	"values":        checkValues,
	"documents":     checkDocuments,
}

const releasesDir = "testdata/releases"

// TestReleased compares the interfaces and stored data of every release with the current tree.
func TestReleased(t *testing.T) {
	t.Parallel()

	known := readCorrections(t)
	t.Run("of", func(t *testing.T) { // waits for all parallel subtests
		for name, offer := range describers {
			t.Run(name, func(t *testing.T) {
				t.Parallel()

				now := roundTripJSON(t, offer(t))
				if *record != "" {
					writeJSON(t, filepath.Join(*record, name+".json"), now)
					return
				}

				for _, release := range releases(t, name+".json") {
					known.check(t, release, name, findLosses(readJSON(t, filepath.Join(release, name+".json")), now))
				}
			})
		}

		for name, checkKind := range checkers {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				checkKind(t, known)
			})
		}
	})

	known.reportUnused(t)
}

// releases returns the baseline directories that contain file. Some baselines contain only stored data.
func releases(t *testing.T, file string) []string {
	t.Helper()

	found, err := filepath.Glob(filepath.Join(releasesDir, "*", file))
	if err != nil || len(found) == 0 {
		t.Fatalf("no baseline in testdata/releases has %s: %v", file, err)
	}

	for i := range found {
		found[i] = filepath.Clean(strings.TrimSuffix(found[i], filepath.FromSlash(file)))
	}

	return found
}

// roundTripJSON returns v after a JSON round trip.
func roundTripJSON(t *testing.T, v any) any {
	t.Helper()

	raw, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}

	var out any
	if err := json.Unmarshal(raw, &out); err != nil {
		t.Fatal(err)
	}

	return out
}

func readJSON(t *testing.T, file string) (v any) {
	t.Helper()
	decodeFile(t, file, &v)
	return v
}

func decodeFile(t *testing.T, file string, into any) {
	t.Helper()
	raw, err := os.ReadFile(file)
	testutil.Must(t, err)
	if err := json.Unmarshal(raw, into); err != nil {
		t.Fatalf("decode %s: %v", file, err)
	}
}

func writeJSON(t *testing.T, file string, v any) {
	t.Helper()

	var b bytes.Buffer
	out := json.NewEncoder(&b)
	out.SetEscapeHTML(false)
	out.SetIndent("", " ")
	if err := out.Encode(v); err != nil {
		t.Fatal(err)
	}

	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		t.Fatal(err)
	}

	if err := os.WriteFile(file, b.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
}
