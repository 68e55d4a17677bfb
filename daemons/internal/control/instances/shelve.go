package instances

import (
	"slices"

	"github.com/go-cyborg/cyborg/daemons/internal/openstack/nova"
)

// CanShelve reports whether Nova would shelve a server that has ARQs. It refuses one with a vTPM or accelerator ports. Ports are
// the only source of ARQs if the flavor has no device profile.
func CanShelve(s nova.Server) bool {
	hasPorts := s.Flavor.Profile() == ""
	hasTPM := s.Flavor.ExtraSpecs["hw:tpm_version"] != ""
	return !hasPorts && !hasTPM && slices.Contains([]string{"ACTIVE", "SHUTOFF", "PAUSED", "SUSPENDED"}, s.Status)
}
