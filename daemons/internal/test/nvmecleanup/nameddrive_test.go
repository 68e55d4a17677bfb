package nvmecleanup_test

import "testing"

func TestServerIsRestoredWithTheDataOfItsNamedDrive(t *testing.T) {
	t.Parallel()
	for name, seed := range map[string]uint64{
		"an archived copy of the drive's state lacks the owner":  659,
		"the guest was taken for a process of the host":          483,
		"the backup revives an owner whose data was erased":      540,
		"the bind is lost before the agent has seen it":          237,
		"an earlier drive in error hides a drive without owners": 299,
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, seed, func(w *world) {
				p := newSimulation(w)
				p.hasRestarts = true
				p.hasRepairs = true
				p.run()
			})
		})
	}
}
