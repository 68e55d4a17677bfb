package nvmecleanup_test

import "testing"

// In these runs a backup has a bind that the archived drive state lacks. At the restore, another drive has the address.
func TestOwnerInABackupIsNotRecordedForAnotherDrive(t *testing.T) {
	for name, seed := range map[string]uint64{
		"the owner's drive has moved and is listed as allocated": 384,
		"the owner's drive has moved and is listed as released":  181,
		"the owner's drive was replaced":                         475,
	} {
		t.Run(name, func(t *testing.T) {
			inSeededWorld(t, seed, func(w *world) {
				p := newSimulation(w)
				p.hasRestarts = true
				p.hasRepairs = true
				p.run()
			})
		})
	}
}
