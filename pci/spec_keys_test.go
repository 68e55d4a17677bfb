package pci

import (
	"encoding/json"
	"maps"
	"os"
	"regexp"
	"slices"
	"testing"
)

// keyExamples has a smallest valid rule for each key of device_spec.
var keyExamples = map[string]struct {
	rule      string
	restricts bool // the key narrows the selection
}{
	"address":          {`{"address": "0000:0a:00.0"}`, true},
	"cleanup_command":  {`{"cleanup_command": ["/bin/true"]}`, false},
	"cleanup_timeout":  {`{"cleanup_command": ["/bin/true"], "cleanup_timeout": 60}`, false},
	"devname":          {`{"devname": "enp10s0"}`, true},
	"managed":          {`{"managed": false}`, false},
	"physical_network": {`{"physical_network": "physnet1"}`, false},
	"product_id":       {`{"product_id": "25b6"}`, true},
	"resource_class":   {`{"resource_class": "gpu"}`, false},
	"set":              {`{"set": "card", "set_size": 2}`, false},
	"set_size":         {`{"set": "card", "set_size": 2}`, false},
	"traits":           {`{"traits": "gold"}`, false},
	"vendor_id":        {`{"vendor_id": "10de"}`, true},
	"vgpu_type":        {`{"vgpu_type": 1145}`, true},
}

func TestEveryListOfRuleKeysIsComplete(t *testing.T) {
	t.Parallel()

	lists := map[string][]string{
		"the constants in pci/spec_decode.go":      findInFile(t, "spec_decode.go", `\bkey[A-Z]\w* += "(\w+)"`),
		"describeEntryKeys in pci/spec_message.go": slices.Collect(maps.Keys(describeEntryKeys())),
		"keyExamples in pci/spec_keys_test.go":     slices.Collect(maps.Keys(keyExamples)),
		"pci/specschema/device_spec.schema.json":   readSchemaKeys(t),
	}

	keys := map[string]bool{}
	for _, list := range lists {
		for _, key := range list {
			keys[key] = true
		}
	}

	// The manual's tables also have rows that are not keys.
	lists["the tables in docs/operator/devices/pci.md"] = findInFile(t, "../docs/operator/devices/pci.md", "(?m)(?:^\\||,) `(\\w+)`")

	for place, list := range lists {
		for key := range keys {
			if !slices.Contains(list, key) {
				t.Errorf("the key %s is missing from %s", key, place)
			}
		}
	}
}

func TestOnlyARestrictingKeyNarrowsARule(t *testing.T) {
	t.Parallel()

	for key, example := range keyExamples {
		spec, err := ParseDeviceSpec([]OptionValue{{Text: example.rule}}, nil)
		if err != nil {
			t.Errorf("%s: the example is refused; check decodeMember: %v", key, err)
			continue
		}

		rule := spec.Rules[0]
		matchesBlankDevice := rule.matches(Device{}, newHostFacts(nil, Names{}), false)
		if want := !example.restricts; matchesBlankDevice != want {
			t.Errorf("%s: Rule.matches() of a blank device = %t, want %t", key, matchesBlankDevice, want)
		}

		if got, want := rule.matchesAll(), !example.restricts; got != want {
			t.Errorf("%s: Rule.matchesAll() = %t, want %t; check Rule.namesDevices", key, got, want)
		}
	}
}

func readSchemaKeys(t *testing.T) []string {
	t.Helper()

	content, err := os.ReadFile("specschema/device_spec.schema.json")
	if err != nil {
		t.Fatal(err)
	}

	var schema struct{ Properties map[string]any }
	if err := json.Unmarshal(content, &schema); err != nil {
		t.Fatal(err)
	}

	return slices.Collect(maps.Keys(schema.Properties))
}

// findInFile returns the first group of each match of a regular expression.
func findInFile(t *testing.T, file, pattern string) (found []string) {
	t.Helper()

	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}

	for _, match := range regexp.MustCompile(pattern).FindAllSubmatch(content, -1) {
		found = append(found, string(match[1]))
	}

	return found
}
