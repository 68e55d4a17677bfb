package nvmecleanup_test

import "testing"

// In this run a withdrawn drive is inspected while the database lacks it, which pauses its jobs. A restore then lists it again.
func TestAdoptionAfterARestoreErasesAWithdrawnDriveAtOnce(t *testing.T) {
	inSeededWorld(t, 933, func(w *world) {
		p := newSimulation(w)
		p.hasRestarts = true
		p.hasRepairs = true
		p.run()
	})
}
