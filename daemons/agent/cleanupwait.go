package agent

import (
	"context"
	"errors"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/hardware"
	"github.com/go-cyborg/cyborg/internal/erasepolicy"
	"github.com/go-cyborg/cyborg/nvme/pool"
)

// cleanupWait describes a cleanup that is due and has not begun.
type cleanupWait struct {
	since     time.Time
	reason    string
	isBlocked bool // the wait is no longer ordinary
}

// useCheckError means that the agent cannot find out whether a guest has a device open. Waiting does not cure that.
type useCheckError struct{ error }

func (e useCheckError) Unwrap() error { return e.error }

// notePostponed logs why a cleanup waits, unless nothing has changed. Once the cleanup counts as blocked, it warns and
// passes the cause to the conductor.
func (a *Agent) notePostponed(ctx context.Context, job *cleanupJob, cause error) {
	_, isFault := errors.AsType[useCheckError](cause)
	refused, isRefused := errors.AsType[*pool.RefusedError](cause)
	reason := cause.Error()
	if isRefused {
		reason = refused.Reason
	}
	wait, hasChanged := a.cleanups.noteWait(job.target.UUID, reason, isFault)
	if !wait.isBlocked {
		if hasChanged {
			job.log.Info("device cleanup postponed", "reason", erasepolicy.OmitRemedy(reason))
		}
		return
	}
	if hasChanged {
		job.log.Warn("device cleanup postponed", "reason", reason, "waited", time.Since(wait.since).Round(time.Second))
	}
	a.sendWait(ctx, job, reason, isRefused)
}

// sendWait must be repeated in every period, because the conductor clears the reason at each request for a lease.
func (a *Agent) sendWait(ctx context.Context, job *cleanupJob, reason string, isRefusal bool) {
	fact := hardware.CleanupWait{Device: job.target.UUID, Reason: reason, IsRefusal: isRefusal}
	if err := a.saveFact(ctx, hardware.FactCleanupWait, fact); err != nil {
		job.log.Debug("cannot tell the conductor why the cleanup waits", "error", err)
	}
}

func (c *cleanupJobs) noteWait(device, reason string, isFault bool) (wait cleanupWait, hasChanged bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before, isWaiting := c.waits[device]
	wait = cleanupWait{since: before.since, reason: reason}
	if !isWaiting {
		wait.since = time.Now()
	}
	wait.isBlocked = isFault || time.Since(wait.since) >= erasepolicy.OrdinaryWait
	c.waits[device] = wait
	return wait, wait != before
}

// endWait forgets a device's wait, and reports whether its cleanup was blocked.
func (c *cleanupJobs) endWait(device string) (wasBlocked bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	wasBlocked = c.waits[device].isBlocked
	delete(c.waits, device)
	return wasBlocked
}
