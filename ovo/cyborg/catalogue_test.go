package cyborg_test

import (
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/go-cyborg/cyborg/ovo"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/ovo/ovotest"
)

var update = flag.Bool("update", false, "write the fingerprint map of the current catalogue")

// TestFingerprints compares both catalogues with the checked-in maps. release17.json was computed by
// oslo.versionedobjects from Cyborg 17.0.0 and never changes; current.json changes with a new version of a class,
// and only then.
func TestFingerprints(t *testing.T) {
	t.Parallel()

	requireUnchangedRelease17(t)
	current := registry(t)

	if *update {
		raw, err := json.MarshalIndent(current.Fingerprints(), "", "  ")
		if err != nil {
			t.Fatal(err)
		}

		if err := os.WriteFile("testdata/fingerprints/current.json", append(raw, '\n'), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	ovotest.Fingerprints(t, current, loadFingerprints(t, "current"))
	if t.Failed() {
		t.Log("Once the history is right, run: go test ./ovo/cyborg -run Fingerprints -update")
	}
}

// sharedClassAdvice repeats the manual's advice.
const sharedClassAdvice = `The classes of Cyborg 17 follow upstream, and importers use their Go types with NewRelease17.
Undo the change, and put the new fact into a host fact or a new class.
Do not edit release17.json or Release17Versions, and do not give Release17 a copy of the type.
If upstream has changed the class, see docs/library/indirection.md#change-one-of-cyborgs-classes.`

// requireUnchangedRelease17 returns the catalogue of Cyborg 17. If one of its classes has changed, it ends the test before
// ovotest can advise a new version or fingerprint.
func requireUnchangedRelease17(t *testing.T) *ovo.Registry {
	t.Helper()

	r, err := cyborg.NewRelease17()
	if err != nil {
		t.Fatalf("NewRelease17: %v\n%s", err, sharedClassAdvice)
	}

	if diff := cmp.Diff(loadFingerprints(t, "release17"), r.Fingerprints()); diff != "" {
		t.Fatalf("a class of Cyborg 17 has changed (-Python +Go):\n%s%s", diff, sharedClassAdvice)
	}

	requireSharedTypes(t, "NewRelease17", r)
	requireSharedTypes(t, "NewRegistry", registry(t))

	return r
}

// requireSharedTypes checks that a catalogue accepts the Go types that importers pass to both. The check of exported names
// would not notice a refusal.
func requireSharedTypes(t *testing.T, catalogue string, r *ovo.Registry) {
	t.Helper()

	for _, o := range []ovo.Object{
		&cyborg.AttachHandle{},
		&cyborg.Attribute{},
		&cyborg.ControlpathID{},
		&cyborg.Deployable{},
		&cyborg.Device{},
		&cyborg.DeviceProfile{},
		&cyborg.DriverAttachHandle{},
		&cyborg.DriverAttribute{},
		&cyborg.DriverControlPathID{},
		&cyborg.DriverDeployable{},
		&cyborg.DriverDevice{},
	} {
		if _, err := r.Append(nil, o); err != nil {
			t.Fatalf("the registry of %s refuses %T: %v\n%s", catalogue, o, err, sharedClassAdvice)
		}
	}
}

// loadFingerprints reads a checked-in map of fingerprints.
func loadFingerprints(t *testing.T, name string) map[string]string {
	t.Helper()

	raw, err := os.ReadFile(filepath.Join("testdata", "fingerprints", name+".json"))
	if err != nil {
		t.Fatal(err)
	}

	want := map[string]string{}
	if err := json.Unmarshal(raw, &want); err != nil {
		t.Fatal(err)
	}

	return want
}

// TestContract checks that every class can be written and read at all its versions, and that each parent declares its
// children's current versions.
func TestContract(t *testing.T) {
	t.Parallel()

	requireUnchangedRelease17(t)
	ovotest.Check(t, registry(t), loadFingerprints(t, "current"), boundARQ(map[string]any{"bus": "25"}))
}

// TestTestClassesStayOutOfTheBaseline checks that a class registered by a test does not affect other registries.
func TestTestClassesStayOutOfTheBaseline(t *testing.T) {
	t.Parallel()

	requireUnchangedRelease17(t)

	type onlyHere struct{ cyborg.Object }
	extended, err := ovo.NewRegistry(cyborg.Namespace(), append(cyborg.Classes(), ovo.NewClass[onlyHere]("OnlyHere", ovo.History{ovo.V("1.0")}))...)
	if err != nil {
		t.Fatal(err)
	}
	if _, ok := extended.Fingerprints()["OnlyHere"]; !ok {
		t.Error("the class was not registered")
	}
	if diff := cmp.Diff(loadFingerprints(t, "current"), registry(t).Fingerprints()); diff != "" {
		t.Errorf("production classes and their baseline differ:\n%s", diff)
	}
}

// TestContractsMoveWithVersions checks that every class that changed since 17.0.0 has a new version.
func TestContractsMoveWithVersions(t *testing.T) {
	t.Parallel()

	now, moved := loadFingerprints(t, "current"), 0
	for name, old := range loadFingerprints(t, "release17") {
		was, _, _ := strings.Cut(old, "-")
		is, _, _ := strings.Cut(now[name], "-")
		if now[name] != old {
			moved++
			if was == is {
				t.Errorf("%s changed and is still %s", name, is)
			}
		}
	}

	if moved == 0 {
		t.Error("no contract changed: the test compares nothing")
	}
}

// TestRelease17Versions checks that Release17Versions matches the Release17 classes.
func TestRelease17Versions(t *testing.T) {
	t.Parallel()

	r := requireUnchangedRelease17(t)

	want := ovo.Manifest{}
	for _, name := range r.Names() {
		want[name] = r.Highest(name).Version()
	}

	if diff := cmp.Diff(want, cyborg.Release17Versions()); diff != "" {
		t.Error(diff)
	}
}
