package specschema_test

import (
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/pci/specschema"
)

// decode reads an entry as pci.ParseDeviceSpec does.
func decode(t *testing.T, text string) map[string]any {
	t.Helper()

	dec := json.NewDecoder(strings.NewReader(text))
	dec.UseNumber()
	var entry map[string]any
	if err := dec.Decode(&entry); err != nil {
		t.Fatal(err)
	}

	return entry
}

// TestCheck makes every schema keyword fail once, because the library silently accepts misspelled keywords and types.
func TestCheck(t *testing.T) {
	t.Parallel()

	for text, want := range map[string][]pci.Violation{
		`{}`: nil,
		`{"vendor_id":" 0x10DE ","product_id":"*","address":"*:0a:00.1","managed":false,"physical_network":null}`: nil,
		`{"address":{"domain":"","bus":"(","slot":"1","function":"."},"managed":"true","physical_network":"p"}`:   nil,
		`{"devname":"eth0","managed":true}`: nil,
		`{"x":1}`:                           {{Pointer: "", Keyword: "additionalProperties"}},
		`{"x":1,"y":{"z":2}}`:               {{Pointer: "", Keyword: "additionalProperties"}},
		`{"vendor_id":8086}`:                {{Pointer: "/vendor_id", Keyword: "type"}},
		`{"vendor_id":"8086h"}`:             {{Pointer: "/vendor_id", Keyword: "pattern"}},
		`{"product_id":null}`:               {{Pointer: "/product_id", Keyword: "type"}},
		`{"product_id":"10000"}`:            {{Pointer: "/product_id", Keyword: "pattern"}},
		`{"address":5}`:                     {{Pointer: "/address", Keyword: "type"}},
		`{"address":[]}`:                    {{Pointer: "/address", Keyword: "type"}},
		`{"address":"a:b:c:d"}`:             {{Pointer: "/address", Keyword: "pattern"}},
		`{"address":{"func":"1"}}`:          {{Pointer: "/address", Keyword: "additionalProperties"}},
		`{"address":{"bus":1,"slot":"0","function":null}}`: {
			{Pointer: "/address/bus", Keyword: "type"}, {Pointer: "/address/function", Keyword: "type"},
		},
		`{"devname":""}`:               {{Pointer: "/devname", Keyword: "minLength"}},
		`{"devname":5}`:                {{Pointer: "/devname", Keyword: "type"}},
		`{"devname":"a","address":""}`: {{Pointer: "", Keyword: "not"}},
		`{"physical_network":false}`:   {{Pointer: "/physical_network", Keyword: "type"}},
		`{"managed":"no"}`:             {{Pointer: "/managed", Keyword: "enum"}},
		`{"managed":null}`:             {{Pointer: "/managed", Keyword: "enum"}},
		`{"managed":1}`:                {{Pointer: "/managed", Keyword: "enum"}},

		`{"resource_class":"a","traits":"b","vgpu_type":1,"set":"card","set_size":2,"cleanup_timeout":1}`:              nil,
		`{"traits":[],"vgpu_type":"1","set":"label:a_.-1","set_size":256,"cleanup_command":[],"cleanup_timeout":3600}`: nil,

		`{"resource_class":1}`:            {{Pointer: "/resource_class", Keyword: "type"}},
		`{"traits":1}`:                    {{Pointer: "/traits", Keyword: "type"}},
		`{"vgpu_type":true}`:              {{Pointer: "/vgpu_type", Keyword: "type"}},
		`{"set":1,"set_size":2}`:          {{Pointer: "/set", Keyword: "type"}},
		`{"set":"rack","set_size":2}`:     {{Pointer: "/set", Keyword: "pattern"}},
		`{"set":"numa","set_size":"2"}`:   {{Pointer: "/set_size", Keyword: "type"}},
		`{"set":"host","set_size":1}`:     {{Pointer: "/set_size", Keyword: "minimum"}},
		`{"set":"switch","set_size":257}`: {{Pointer: "/set_size", Keyword: "maximum"}},
		`{"set":"card"}`:                  {{Pointer: "", Keyword: "dependentRequired"}},
		`{"set_size":2}`:                  {{Pointer: "", Keyword: "dependentRequired"}},
		`{"cleanup_command":"a"}`:         {{Pointer: "/cleanup_command", Keyword: "type"}},
		`{"cleanup_timeout":"1"}`:         {{Pointer: "/cleanup_timeout", Keyword: "type"}},
		`{"cleanup_timeout":0}`:           {{Pointer: "/cleanup_timeout", Keyword: "minimum"}},
		`{"cleanup_timeout":3601}`:        {{Pointer: "/cleanup_timeout", Keyword: "maximum"}},

		`{"managed":"True","vendor_id":"","x":0,"address":".","devname":"e"}`: {
			{Pointer: "", Keyword: "additionalProperties"},
			{Pointer: "", Keyword: "not"},
			{Pointer: "/managed", Keyword: "enum"},
			{Pointer: "/vendor_id", Keyword: "pattern"},
		},
	} {
		if diff := cmp.Diff(want, specschema.Check(decode(t, text))); diff != "" {
			t.Errorf("%s (-want +got):\n%s", text, diff)
		}
	}
}

func TestCheckIsConcurrent(t *testing.T) {
	t.Parallel()

	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			if got := specschema.Check(map[string]any{"vendor_id": "x", "address": "1:2:3:4"}); len(got) != 2 {
				t.Errorf("violations %v", got)
			}
		})
	}

	wg.Wait()
}

// TestSchemaMatchesVectors keeps the embedded schema equal to the reference, apart from the added keys.
func TestSchemaMatchesVectors(t *testing.T) {
	t.Parallel()

	base, given := os.LookupEnv("VECTORS_DIR")
	if !given {
		base = filepath.Join("..", "testdata", "vectors")
	}

	want, err := os.ReadFile(filepath.Join(base, "pci", "device_spec.schema.json"))
	if given && errors.Is(err, fs.ErrNotExist) {
		t.Skip("the vectors hold no schema")
	}
	if err != nil {
		t.Fatal(err)
	}

	got, err := os.ReadFile("device_spec.schema.json")
	if err != nil {
		t.Fatal(err)
	}

	reference := decode(t, string(want))
	embedded := decode(t, string(got))

	referenceKeys := reference["properties"].(map[string]any)
	isAddedKey := func(key string, _ any) bool { return referenceKeys[key] == nil }
	maps.DeleteFunc(embedded["properties"].(map[string]any), isAddedKey)

	dependencies := embedded["dependentRequired"].(map[string]any)
	maps.DeleteFunc(dependencies, isAddedKey)
	if len(dependencies) == 0 {
		delete(embedded, "dependentRequired")
	}

	if diff := cmp.Diff(reference, embedded); diff != "" {
		t.Errorf("schema (-vectors +embedded):\n%s", diff)
	}
}
