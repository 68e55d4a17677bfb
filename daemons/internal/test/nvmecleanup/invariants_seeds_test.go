package nvmecleanup_test

import "testing"

// TestRareRepairs repeats runs of TestInvariants whose events the first seeds lack.
func TestRareRepairs(t *testing.T) {
	t.Parallel()
	for name, seed := range map[string]uint64{
		"a backup lists a former drive with an owner that the agent never saw": 630,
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
