package nvmecleanup_test

import "testing"

// In this run a restore undoes a renumbering while guests hide the serial numbers, so one drive is taken for another.
func TestDriveThatWasRecognizedAtTheWrongAddressIsNotReplaced(t *testing.T) {
	inSeededWorld(t, 341, func(w *world) {
		p := newSimulation(w)
		p.hasRestarts = true
		p.hasRepairs = true
		p.run()
	})
}
