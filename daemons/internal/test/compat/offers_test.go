package compat_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"testing"
)

var (
	record  = flag.String("record", "", "write what this tree offers into this folder, the baseline of a release")
	apidiff = flag.String("apidiff", "", "the program apidiff; without it exported names and command lines are not compared")
)

// offers are the kinds of things that programs and operators use, by the name of their file.
var offers = map[string]func(*testing.T) any{
	"options":  options,
	"policies": policies,
	"messages": messages,
	"objects":  objects,
	"metrics":  metrics,
	"readyz":   conditions,
	"commands": commands,
	"routes":   routes,
}

// TestReleased compares what every release offered with what this tree offers.
func TestReleased(t *testing.T) {
	t.Parallel()
	known := readCorrections(t)
	t.Run("of", func(t *testing.T) { // ends when all of them have
		for name, offer := range offers {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				if name == "commands" && *apidiff == "" {
					t.Skip("make compat builds and runs all programs")
				}
				now := plain(t, offer(t))
				if *record != "" {
					writeJSON(t, filepath.Join(*record, name+".json"), now)
					return
				}
				for _, release := range releases(t, name+".json") {
					known.check(t, release, name, losses(readJSON(t, filepath.Join(release, name+".json")), now))
				}
			})
		}
		t.Run("exported", func(t *testing.T) {
			t.Parallel()
			exported(t, known)
		})
		t.Run("stored", func(t *testing.T) {
			t.Parallel()
			stored(t, known)
		})
	})
	known.unused(t)
}

// releases are the folders of the baselines that have a file: one that is kept for its stored data has no other.
func releases(t *testing.T, file string) []string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join("testdata", "releases", "*", file))
	if err != nil || len(found) == 0 {
		t.Fatalf("no baseline in testdata/releases has %s: %v", file, err)
	}
	for i := range found {
		found[i] = filepath.Dir(found[i])
	}
	return found
}

// plain is v as it is read back from JSON.
func plain(t *testing.T, v any) any {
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

func readJSON(t *testing.T, file string) any {
	t.Helper()
	raw, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var v any
	if err := json.Unmarshal(raw, &v); err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	return v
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
