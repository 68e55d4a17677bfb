package placement

import (
	"slices"
	"strings"
)

// isOptionalTrait reports whether a trait is one that drivers add by themselves and that an older Placement lacks.
// Standard traits cannot be created, so the provider is published without it.
func isOptionalTrait(name string) bool {
	return name == "OWNER_CYBORG" || strings.HasPrefix(name, "HW_NVME_")
}

// sendKnownTraits calls send, and repeats the call without the optional traits that Placement rejects as unknown. The
// rejection is not cached, so the first write after an upgrade of Placement adds them.
func sendKnownTraits(traits []string, send func([]string) error) error {
	for {
		err := send(traits)
		if !isUnknownName(err) {
			return err
		}
		known := slices.DeleteFunc(slices.Clone(traits), func(name string) bool {
			return isOptionalTrait(name) && strings.Contains(errorDetail(err), name)
		})
		if len(known) == len(traits) {
			return err
		}
		traits = known
	}
}
