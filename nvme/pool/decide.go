package pool

import "github.com/go-cyborg/cyborg/nvme"

// attemptPhase describes how far a drive's saved erase attempt has progressed.
type attemptPhase int

const (
	noAttempt     attemptPhase = iota
	interrupted                // the attempt did not finish and may have started erasing
	endedClean                 // the drive was erased and verified; the ledger may not have the result yet
	endedOutdated              // like endedClean, but followed by a reboot or by unplugging the drive
	endedFailed                // the erase failed; the ledger may not have the result yet
)

// phase returns the phase of the device's saved erase attempt. plugged is the current result of Machine.Plugged.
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
	isWithdrawn bool // the drive was withdrawn and has not been adopted since
	phase       attemptPhase
}

// eraseAction is the next step for a drive whose ledger state requires an erase.
type eraseAction string

const (
	startErase    eraseAction = "start"
	resumeErase   eraseAction = "resume"
	deliverResult eraseAction = "deliver the result"
	awaitDrive    eraseAction = "wait for the drive"
	awaitAdoption eraseAction = "wait for adoption"
)

// decideErase chooses the next step of an erase. The saved attempt is used only to avoid repeating work; erasing always
// requires the ledger's permission.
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
