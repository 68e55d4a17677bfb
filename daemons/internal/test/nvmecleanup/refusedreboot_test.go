package nvmecleanup_test

import "testing"

// In this run one drive of a mirror is replaced while the other is unidentified, so the first reboot is refused.
func TestServerGetsACleanReplacementOnceItsOtherDriveIsIdentified(t *testing.T) {
	inSeededWorld(t, 262, func(w *world) {
		p := newSimulation(w)
		p.hasRestarts = true
		p.hasRepairs = true
		p.run()
	})
}
