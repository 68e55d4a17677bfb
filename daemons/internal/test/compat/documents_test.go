package compat_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
)

// documentsFile holds the JSON keys and stored constants that a baseline's source declares. Unlike a sample cloud, the source
// also shows what only a faulty host stores.
const documentsFile = "documents.json"

// declarations maps the name of a type or function to its JSON keys, and the name of a constant to its value.
type declarations map[string][]string

// checkDocuments checks that the source still declares the keys and constants of each baseline.
func checkDocuments(t *testing.T, known *corrections) {
	t.Helper()

	now := describeDocuments(loadDocumentPackages(t))
	if *record != "" {
		writeJSON(t, filepath.Join(*record, documentsFile), now)
		return
	}

	for _, name := range otherStoredConstants {
		if now[name] == nil {
			t.Errorf("otherStoredConstants lists %s, which does not exist; update the list", name)
		}
	}

	for _, release := range releases(t, documentsFile) {
		var released declarations
		decodeFile(t, filepath.Join(release, documentsFile), &released)

		known.check(t, release, "documents", findDocumentLosses(released, now))
	}
}

// findDocumentLosses returns a line for each key or value that is gone. Go's names are not stored, so a declaration may be renamed or moved.
func findDocumentLosses(released, now declarations) (lost []string) {
	added := maps.Clone(now)
	for name := range released {
		delete(added, name)
	}

	for _, name := range slices.Sorted(maps.Keys(released)) {
		entries, exists := now[name]
		if !exists && added.hasDeclarationWith(released[name]) {
			continue
		}

		for _, entry := range subtract(released[name], entries) {
			lost = append(lost, name+": "+entry+": is gone")
		}
	}

	return lost
}

// hasDeclarationWith reports whether one declaration has all the entries.
func (d declarations) hasDeclarationWith(entries []string) bool {
	for _, candidate := range d {
		if len(subtract(entries, candidate)) == 0 {
			return true
		}
	}

	return false
}

func subtract(all, some []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(entry string) bool { return slices.Contains(some, entry) })
}

const sampleDocuments = `package hardware

import "encoding/json"

const factCensus = "census"
const disownedIDs = "of a replaced device"
const recordFile = "%s.json"
const advice = "restart the agent"

type level int

const (
	low level = iota
	high
)

type place struct{ Slot string }

type tree map[string]tree

type chain struct {
	*chain
	Next *struct{ chain }
	Digest string 'json:"digest"'
}

type box[T any] struct{ Content T }

var arguments = []map[string]any{{"term": 1}, {"term": 2}}

type Base struct{ Boot string }

type record struct {
	Base
	IsDisputed bool 'json:"disputed,omitempty"'
	Level level 'json:"level"'
	Places []*box[place] 'json:"places"'
	Tree tree 'json:"tree"'
	Retry struct{ Count int } 'json:"retry"'
	Cache string 'json:"-"'
	private string
}

func readSerial(text []byte) error {
	var board struct{ Serial string }
	return json.Unmarshal(text, &board)
}
`

func TestOnlyAChangeOfWhatIsStoredLosesADocument(t *testing.T) {
	t.Parallel()

	positions := token.NewFileSet()
	imports := newImporter(positions, listCompiledPackages(t, []string{"encoding/json"}))

	describe := func(source string) declarations {
		file, err := parser.ParseFile(positions, "sample.go", strings.ReplaceAll(source, "'", "`"), 0)
		testutil.Must(t, err)

		checked := checkTypes(t, module+"/daemons/internal/hardware", positions, []*ast.File{file}, imports)
		return describeDocuments([]checkedPackage{checked})
	}

	released := describe(sampleDocuments)

	for _, c := range []struct {
		name         string
		replacements []string
		want         string // a part of the losses; empty if there are none
	}{
		{"a new key", []string{"private", "Added"}, ""},
		{"a renamed field", []string{"IsDisputed", "HasDispute"}, ""},
		{"a renamed type", []string{"record", "status"}, ""},
		{"a renamed constant", []string{"factCensus", "kindCensus"}, ""},
		{"a renamed field that is not stored", []string{"Cache", "Memo"}, ""},
		{"a reworded message", []string{"restart the", "start the"}, ""},
		{"a renamed key", []string{`"disputed`, `"is_disputed`}, "record: disputed"},
		{"a renamed key of a renamed type", []string{"record", "status", `"disputed`, `"is_disputed`}, "record: disputed"},
		{"a key of another type", []string{"IsDisputed bool", "IsDisputed string"}, "record: disputed"},
		{"a key that is no longer omitted", []string{",omitempty", ""}, "record: disputed"},
		{"a renamed field without a tag", []string{"Slot", "Bay"}, "place: Slot"},
		{"a renamed field of an unnamed type", []string{"Count", "Tries"}, "record: retry.Count"},
		{"a type that is no longer embedded", []string{"\tBase\n", "\tBase Base\n"}, "record: Boot"},
		{"a renamed key of a type that embeds itself", []string{`"digest"`, `"hash"`}, "chain: digest"},
		{"a renamed key of a reader", []string{"Serial string", "Number string"}, "readSerial: Serial"},
		{"a renamed key in one of two maps", []string{`"term": 1`, `"token": 1`}, "arguments: term"},
		{"a changed constant that is listed", []string{"a replaced", "a former"}, "disownedIDs"},
		{"a changed constant", []string{`"census"`, `"count"`}, `factCensus: "census"`},
		{"a changed pattern of a file name", []string{"%s.json", "drive-%s.json"}, "recordFile"},
		{"a renumbered constant", []string{"\thigh", "\tmedium\n\thigh"}, "high: 1"},
	} {
		changed := strings.NewReplacer(c.replacements...).Replace(sampleDocuments)
		if changed == sampleDocuments {
			t.Fatalf("%s: the sample has none of %q", c.name, c.replacements)
		}

		got := strings.Join(findDocumentLosses(released, describe(changed)), "\n")
		if c.want == "" && got != "" {
			t.Errorf("%s: lost %q, want nothing", c.name, got)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: lost %q, want %q", c.name, got, c.want)
		}
	}
}
