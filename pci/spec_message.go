package pci

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/go-cyborg/cyborg/internal/spelling"
)

// describeEntryKeys returns the valid keys of an entry, each with a description of its values.
func describeEntryKeys() map[string]string {
	const hexadecimalID = `a string with a hexadecimal id from 0 to ffff, or "*"`

	return map[string]string{
		keyAddress:         `a string [[[domain:]bus:]slot][.function], or an object of regular expressions`,
		keyCleanupCommand:  `a list of an absolute path and its arguments, such as ["/usr/local/sbin/scrub-gpu", "--full"]`,
		keyCleanupTimeout:  fmt.Sprintf("a number of seconds from 1 to %d", maxCleanupTimeout),
		keyDevname:         "the name of a network interface",
		keyManaged:         "true or false (Nova's yes/no and on/off are not accepted here)",
		keyPhysicalNetwork: "a string or null",
		keyProduct:         hexadecimalID,
		keyResourceClass:   "a string",
		keySet:             `"card", "switch", "numa", "host" or "label:NAME", with a name of letters, digits and the characters _.-`,
		keySetSize:         fmt.Sprintf("the number of functions in each set, from %d to %d", minSetSize, maxSetSize),
		keyTraits:          "a string of comma-separated names, or a list of strings",
		keyVendor:          hexadecimalID,
		keyVGPUType:        "the positive number in the function's nvidia/current_vgpu_type",
	}
}

// novaKeys lists the keys that only Nova's device_spec accepts. It is read-only.
var novaKeys = []string{"device_type", "live_migratable", "numa_policy", "one_time_use", "remote_managed", "trusted"}

// message describes the violation and how to fix it.
func (v Violation) message(entry map[string]any) string {
	value := valueAt(entry, v.Pointer)
	switch v.Keyword {
	case "additionalProperties":
		object, _ := value.(map[string]any)
		allowed := slices.Sorted(maps.Keys(describeEntryKeys()))
		if v.Pointer != "" {
			allowed = fieldNames[:]
		}
		return describeUnknownKeys(object, allowed)
	case "not":
		return "address and devname are mutually exclusive; set only one"
	case "dependentRequired":
		return "set and set_size need each other; give both or neither"
	}

	want := v.allowedValues()
	if want == "" {
		return fmt.Sprintf("%s violates the schema (%s)", jsonText(value), v.Keyword)
	}

	return fmt.Sprintf("%s is not allowed; use %s", jsonText(value), want)
}

// allowedValues describes the valid values of the offending member.
func (v Violation) allowedValues() string {
	if strings.HasPrefix(v.Pointer, "/"+keyAddress+"/") {
		return "a string with a regular expression"
	}

	key := strings.TrimPrefix(v.Pointer, "/")
	return describeEntryKeys()[key]
}

// describeUnknownKeys lists the keys of object that are not allowed, with hints for Nova-only keys and likely typos.
func describeUnknownKeys(object map[string]any, allowed []string) string {
	var parts []string
	for _, key := range slices.Sorted(maps.Keys(object)) {
		if slices.Contains(allowed, key) {
			continue
		}

		part := strconv.Quote(key)
		if slices.Contains(novaKeys, key) {
			part += " (belongs to Nova's option)"
		} else if meant := spelling.Meant(key, allowed); meant != "" {
			part += " (did you mean " + meant + "?)"
		}

		parts = append(parts, part)
	}

	return fmt.Sprintf("unknown key %s; allowed keys: %s", strings.Join(parts, ", "), strings.Join(allowed, ", "))
}

// valueAt resolves a JSON pointer through nested objects.
func valueAt(entry map[string]any, pointer string) any {
	var value any = entry
	for key := range strings.SplitSeq(strings.TrimPrefix(pointer, "/"), "/") {
		object, ok := value.(map[string]any)
		if !ok || pointer == "" {
			return value
		}
		value = object[strings.NewReplacer("~1", "/", "~0", "~").Replace(key)]
	}

	return value
}

// jsonText formats a decoded value as JSON.
func jsonText(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		return fmt.Sprint(value)
	}
	return string(text)
}
