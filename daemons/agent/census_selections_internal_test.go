package agent

import (
	"testing"

	"github.com/go-cyborg/cyborg/pci"
)

// Conductors store the digests, so they must not change between releases.
func TestDigestsOfSettingsAreStable(t *testing.T) {
	t.Parallel()

	class, err := pci.ParseClass("0x030200")
	if err != nil {
		t.Fatal(err)
	}

	device := pci.Device{VendorID: "10de", ProductID: "20b5", Class: class, NUMANode: new(0)}
	for want, rule := range map[string]string{
		"36059ef3b910962a": `{}`,
		"6ddaf19e1ccca2c8": `{"physical_network": "physnet1", "managed": false, "resource_class": "fast", "traits": "b,a"}`,
		"a979bf5896437522": `{"set": "numa", "set_size": 2, "cleanup_command": ["/bin/scrub", "--full"]}`,
		"8bafaa312091b449": `{"set": "label:a", "set_size": 2}`,
	} {
		spec, err := pci.ParseDeviceSpec([]pci.OptionValue{{Text: rule}}, nil)
		if err != nil {
			t.Fatal(err)
		}

		selections := listRuleSelections("pci_driver", pci.Selector{Spec: spec}.Select([]pci.Device{device}))
		if got := selections[device.Address].Settings; got != want {
			t.Errorf("%s: digest %q, want %q", rule, got, want)
		}
	}
}

func TestSettingsDigestDoesNotDependOnTheUnicodeVersion(t *testing.T) {
	t.Parallel()

	// Release 9 computes this value with Go 1.26, whose Unicode tables lack U+1FAE9.
	const want = "27c8f3f2d2c9d093"

	decision := pci.Decision{PhysicalNetwork: "é\U0001fae9", Managed: true}
	if got := digestSettings(decision, ""); got != want {
		t.Errorf("the digest is %s, want %s", got, want)
	}
}
