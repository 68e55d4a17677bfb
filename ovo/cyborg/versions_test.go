package cyborg_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/go-cyborg/cyborg/ovo"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
)

// recordedClass is one line of the output of testdata/backlevel/record.py.
type recordedClass struct {
	Class    string                     `json:"class"`
	Object   json.RawMessage            `json:"object"` // a primitive with every field set
	Versions map[string]recordedVersion `json:"versions"`
}

// recordedVersion is the result of converting an object to one version.
type recordedVersion struct {
	Fields        []string `json:"fields"`
	RejectedTypes []string `json:"rejected_types"`
}

// TestOlderVersionsMatchRecordedFields converts every class of Cyborg 17 to each of its versions there. The fields that are sent and the
// device types that are rejected must match a recording of Cyborg 17.0.0.
func TestOlderVersionsMatchRecordedFields(t *testing.T) {
	t.Parallel()

	release17 := requireUnchangedRelease17(t)
	recordings := loadRecordedClasses(t)

	// Python can record only its own versions. TestContract walks the later ones.
	for _, name := range release17.Names() {
		for _, entry := range release17.Highest(name).Definition().History {
			if _, ok := recordings[name].Versions[entry.Version()]; !ok {
				t.Errorf("%s %s has no recording in testdata/backlevel", name, entry.Version())
			}
		}
	}

	for catalogue, r := range map[string]*ovo.Registry{"current": registry(t), "release17": release17} {
		for _, name := range r.Names() {
			recorded := recordings[name]
			for version, want := range recorded.Versions {
				t.Run(catalogue+"/"+name+"/"+version, func(t *testing.T) {
					t.Parallel()
					o := decodeFullObject(t, r, recorded.Object)
					got := recordedVersion{Fields: fieldsAt(t, r, o, version), RejectedTypes: rejectedTypesAt(t, r, o, version)}
					if diff := cmp.Diff(want, got); diff != "" {
						t.Errorf("-Python +Go:\n%s", diff)
					}
				})
			}
		}
	}
}

func loadRecordedClasses(t *testing.T) map[string]recordedClass {
	t.Helper()

	data, err := os.ReadFile("testdata/backlevel/release17.jsonl")
	if err != nil {
		t.Fatal(err)
	}

	classes := map[string]recordedClass{}
	for line := range bytes.Lines(data) {
		var c recordedClass
		if err := json.Unmarshal(line, &c); err != nil {
			t.Fatal(err)
		}
		classes[c.Class] = c
	}

	return classes
}

func mustView(t *testing.T, r *ovo.Registry, o ovo.Object) ovo.View {
	t.Helper()
	v, err := r.View(o)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// decodeFullObject decodes a primitive and returns a copy at the class's current version. Every field must be set,
// because an unset field is never sent and would hide a missing rule.
func decodeFullObject(t *testing.T, r *ovo.Registry, primitive []byte) ovo.Object {
	t.Helper()

	o, err := r.Decode(primitive)
	if err != nil {
		t.Fatal(err)
	}

	v := mustView(t, r, o)
	for name, state := range v.Fields() {
		if !state.Set {
			t.Fatalf("field %s is unset; give fields added after 17.0.0 a value in decodeFullObject", name)
		}
	}

	if o, err = v.Clone(); err != nil {
		t.Fatal(err)
	}

	return o
}

// fieldsAt returns the sorted names of the fields of o that are sent at version.
func fieldsAt(t *testing.T, r *ovo.Registry, o ovo.Object, version string) []string {
	t.Helper()

	raw, err := r.AppendAt(nil, o, version, cyborg.Release17Versions())
	if err != nil {
		t.Fatal(err)
	}

	var primitive struct {
		Data map[string]json.RawMessage `json:"cyborg_object.data"`
	}
	if err := json.Unmarshal(raw, &primitive); err != nil {
		t.Fatal(err)
	}

	return slices.Sorted(maps.Keys(primitive.Data))
}

// rejectedTypesAt assigns each device type to o and returns, sorted, those that cannot be converted to version.
func rejectedTypesAt(t *testing.T, r *ovo.Registry, o ovo.Object, version string) []string {
	t.Helper()

	v, rejected := mustView(t, r, o), []string{}
	if _, hasType := maps.Collect(v.Fields())["type"]; !hasType {
		return rejected
	}

	for _, deviceType := range cyborg.GPU.Values().Strings() {
		if err := v.Assign("type", deviceType); err != nil {
			t.Fatal(err)
		}

		_, err := r.AppendAt(nil, o, version, cyborg.Release17Versions())
		if errors.As(err, new(*ovo.ActionError)) {
			rejected = append(rejected, deviceType)
		} else if err != nil {
			t.Fatal(err)
		}
	}

	slices.Sort(rejected)
	return rejected
}
