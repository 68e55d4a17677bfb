package nvmecleanup_test

import "testing"

func TestDriveIsRegisteredAgainIfARestoreLosesItDuringItsErase(t *testing.T) {
	for name, seed := range map[string]uint64{"the erase succeeds": 646, "the erase times out": 697} {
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
