package pool

import (
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/nvme"
)

func TestRecoveryAfterACrashInEveryPhase(t *testing.T) {
	t.Parallel()
	for isCleaning, row := range map[bool]map[attemptPhase]eraseAction{
		false: {noAttempt: startErase, interrupted: resumeErase, endedClean: startErase, endedOutdated: startErase, endedFailed: startErase},
		true:  {noAttempt: startErase, interrupted: resumeErase, endedClean: deliverResult, endedOutdated: resumeErase, endedFailed: deliverResult},
	} {
		for phase, normal := range row {
			for facts, want := range map[eraseFacts]eraseAction{
				{isPresent: true}:                    normal,
				{isPresent: true, isWithdrawn: true}: awaitAdoption,
				{isWithdrawn: true}:                  awaitDrive,
				{}:                                   awaitDrive,
			} {
				facts.isCleaning, facts.phase = isCleaning, phase
				if isCleaning && phase == endedFailed { // a failure is always reported
					want = deliverResult
				}
				if got := decideErase(facts); got != want {
					t.Errorf("%+v: got %q, want %q", facts, got, want)
				}
			}
		}
	}
}

func TestEraseLongerThanTheTimeoutIsRefused(t *testing.T) {
	t.Parallel()
	m := &Manager{cfg: Config{}.withDefaults()}
	for estimate, want := range map[time.Duration]string{
		0: "", 15 * time.Minute: "", 4 * time.Hour: "zero takes about 4h0m0s, and the erase timeout allows 15m0s",
	} {
		if got := m.checkDuration(nvme.Explanation{Steps: []nvme.Step{{Method: nvme.MethodZero, Estimate: estimate}}}); got != want {
			t.Errorf("%s: got %q, want %q", estimate, got, want)
		}
	}
}
