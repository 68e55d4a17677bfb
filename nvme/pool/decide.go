package pool

import "github.com/go-cyborg/cyborg/nvme"

// attemptPhase is how far the saved attempt of a drive got.
type attemptPhase int

const (
	noAttempt     attemptPhase = iota
	interrupted                // it may have begun to erase
	endedClean                 // erased and verified; the ledger may not know
	endedOutdated              // as endedClean, but the host rebooted or the drive was unplugged since
	endedFailed                // failed; the ledger may not know
)

// phase returns the phase of the saved attempt for a device, given the current [Machine] token.
func (c *checkpoint) phase(device, plugged string) attemptPhase {
	switch a := c.Attempt; {
	case a == nil || a.Device != device:
		return noAttempt
	case a.Result == nvme.ResultError:
		return endedFailed
	case a.Result != nvme.ResultClean:
		return interrupted
	case c.Plugged != plugged:
		return endedOutdated
	}
	return endedClean
}

// eraseFacts are the inputs of [decideErase].
type eraseFacts struct {
	isCleaning  bool // the ledger's state is cleaning rather than pending_cleaning
	isPresent   bool
	isWithdrawn bool // and not adopted since
	phase       attemptPhase
}

// eraseAction is the next step for a drive that the ledger wants erased.
type eraseAction string

const (
	startErase    eraseAction = "start"
	resumeErase   eraseAction = "resume"
	deliverResult eraseAction = "deliver the result"
	awaitDrive    eraseAction = "wait for the drive"
	awaitAdoption eraseAction = "wait for adoption"
)

// decideErase chooses the next step. A saved attempt only avoids repeated work; it never replaces the ledger's consent.
func decideErase(f eraseFacts) eraseAction {
	switch {
	case f.phase == endedFailed && f.isCleaning:
		return deliverResult
	case !f.isPresent:
		return awaitDrive
	case f.isWithdrawn:
		return awaitAdoption
	case f.phase == endedClean && f.isCleaning:
		return deliverResult
	case f.phase == interrupted, f.phase == endedOutdated && f.isCleaning:
		return resumeErase
	}
	return startErase
}
