// Package drivestate defines the fields of a drive's saved state that both its agent and the conductor read, and that no
// exported type of package pool contains.
package drivestate

import "time"

// Version is the format of the saved state. A state without a version has no fingerprint.
const Version = 1

// Shared is embedded in the saved state, beside pool.Drive and pool.Custody.
type Shared struct {
	// Version is at most [Version] in every state that this release may use.
	Version int `json:"version,omitempty"`
	// CleanedAt is when the drive last became clean at this address, by a verified erase or by force-available. It is
	// zero before that. It is never earlier than the admission or host use that preceded it, even if the clock was set
	// back.
	CleanedAt time.Time `json:"clean,omitzero"`
	// Withdrawal is the reason why a clean drive was taken out of service. While it is set, the drive must not be erased
	// on any host. It is cleared when an operator adopts the drive, or if a bind was faster than the withdrawal.
	Withdrawal string `json:"withdrawn,omitempty"`
}
