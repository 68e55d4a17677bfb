package pool

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/go-cyborg/cyborg/internal/backoff"
	"github.com/go-cyborg/cyborg/internal/hwtext"
	"github.com/go-cyborg/cyborg/nvme"
)

// recordResult appends the attempt's record and saves its outcome. It reports whether both were written to disk, which
// must happen before the result is sent to the ledger.
func (j *job) recordResult(ctx context.Context, erased nvme.Record, eraseErr error) bool {
	c := &j.saved
	var outcome change
	if eraseErr == nil {
		cleanedAt := latest(erased.Finished, c.AdmittedAt, c.DirtiedAt, j.lastHostUse(ctx, c.location()))
		outcome = eraseSucceeded(erased, cleanedAt, j.entry)
		c.stage(attemptEnded(nvme.ResultClean, ""))
		j.clearFormerOwners(ctx, &j.observation)
	} else {
		outcome = markedFailed()
		c.stage(attemptEnded(nvme.ResultError, j.describeFailure(eraseErr)))
	}

	record, err := j.appendResult(j.newRecord(erased, eraseErr))
	if err == nil {
		err = j.commit(c, outcome)
	}
	if err != nil {
		j.setReason(j.address, "cannot save the result of its erase, which will be repeated in an hour: "+err.Error())
		j.pauseFor(pauseDuration)
		return false
	}

	j.updateDrive(j.address, func(d *driveState) { d.isVerified = eraseErr == nil && c.Fingerprint != nil })
	j.publishRecord(ctx, record)
	return true
}

func (j *job) describeFailure(err error) string {
	if isError[*nvme.TimeoutError](err) {
		return err.Error() + "; raise " + j.cfg.Terms.Timeout + " to allow more time"
	}
	return err.Error()
}

// newRecord describes the ended attempt. The checkpoint must still describe the drive as it was before the erase.
func (j *job) newRecord(erased nvme.Record, eraseErr error) Record {
	c := &j.saved
	a := c.Attempt
	if erased.Version == 0 { // no command was sent
		erased = nvme.Record{
			Version:  1,
			Serial:   c.Serial,
			Model:    c.Model,
			Firmware: c.Firmware,
			Address:  c.Address,
			Started:  a.Began,
			Finished: time.Now().UTC(),
			Result:   a.Result,
			Reason:   hwtext.ReplaceInvalid(a.Reason),
		}
	}

	return Record{
		Attempt:  a.ID,
		Device:   j.device,
		Host:     j.cfg.Host,
		Cause:    classify(eraseErr),
		IsRepeat: c.isRepeatErase(j.entry),
		Owner:    a.Owner,
		Record:   erased,
		VendorID: j.decision.Device.VendorID,
		Tool:     j.cfg.Tool,
	}
}

// isRepeatErase reports whether the drive has been considered clean since the attempt's owner released it.
func (c *checkpoint) isRepeatErase(e Entry) bool {
	if c.CleanedAt.IsZero() {
		return false
	}
	// A ledger that was restored from a backup shows a release again.
	isPastRelease := !c.hasRecordedOwner() && c.Attempt.Owner != Owner{} && c.Attempt.Owner == e.Owner && c.isOwnerErased(e)
	return isPastRelease || c.DirtiedAt.After(c.CleanedAt)
}

// appendResult adds a record to the drive's chain, and a copy for each further owner whose data the drive held. A successful
// erase uses up any adoption.
func (j *job) appendResult(record Record) (Record, error) {
	l := j.saved.location()
	if record.Result == nvme.ResultClean {
		if err := j.dir.removeAdoption(l); err != nil {
			return record, err
		}
	}

	if err := j.dir.continueChain(l, j.entry.LastRecord); err != nil {
		return record, err
	}

	first, err := j.dir.appendRecord(l, record)
	named := []Owner{record.Owner}
	for _, t := range j.saved.Tenancies {
		if err != nil || t.isUnnamed() || slices.Contains(named, t.Owner) {
			continue
		}
		named = append(named, t.Owner)
		record.Owner = t.Owner
		_, err = j.dir.appendRecord(l, record)
	}

	return first, err
}

func (j *job) publishRecord(ctx context.Context, r Record) {
	level := slog.LevelInfo
	message := "nvme erase finished"
	if r.Result != nvme.ResultClean {
		level = slog.LevelError
		message = "nvme erase failed"
	}

	j.log.Log(ctx, level, message, "address", r.Address, "serial", r.Serial, "device", r.Device, "instance", r.Instance, "result", r.Result,
		"method", string(r.Method), "assurance", string(r.Assurance), "seconds", r.Finished.Sub(r.Started).Seconds(), "reason", r.Reason)
	j.recordsSent.Store(false)

	if j.cfg.OnRecord != nil {
		j.cfg.OnRecord(r)
	}
}

// deliverResult reports the saved outcome to the ledger, and retries with backoff until the ledger answers.
func (j *job) deliverResult(ctx context.Context) {
	c := &j.saved
	a := c.Attempt
	outcome := nvme.Available
	if a.Result != nvme.ResultClean {
		outcome = nvme.Failed
	}

	if j.hasArchive() && j.checkListing() == nil { // archive the fingerprint before the drive becomes available
		j.archiveState(ctx, j.device, c)
	}

	delays := backoff.Policy{Initial: time.Second, Max: time.Minute, Jitter: 0.5}
	for retry := 0; ; retry++ {
		err := j.checkListing()
		if err == nil && outcome == nvme.Available {
			err = j.checkDriverSettled(ctx, j.address)
		}
		if err == nil {
			err = j.ledger.Finish(ctx, j.device, a.ID, outcome, a.Reason)
		}
		if isError[*RefusedError](err) {
			j.log.Warn("nvme erase result was rejected as out of date", "address", c.Address, "device", j.device, "result", a.Result, "error", err)
			break
		}
		if err == nil {
			c.stage(resultAccepted())
			break
		}

		j.setReason(j.address, "cannot report the result of its erase: "+err.Error())
		j.countRetry(stageFinish)
		j.updateDrive(j.address, func(d *driveState) { d.Undelivered = true })

		if delays.Wait(ctx, retry) != nil {
			return
		}
	}

	j.setReason(j.address, a.Reason)
	j.updateDrive(j.address, func(d *driveState) {
		d.Undelivered = false
		d.isEraseGranted = false
	})

	j.commitOrLog(c, attemptDropped())
	j.needsResync.Store(true)
}

// causeOther is the [Record.Cause] of an error without a more specific one.
const causeOther = "failed"

// classify returns the [Record.Cause] of an error.
func classify(err error) string {
	switch {
	case err == nil:
		return ""
	case isError[*nvme.InUseError](err):
		return "in_use"
	case isError[*nvme.IdentityError](err), isError[*nvme.StaleNodeError](err):
		return "identity"
	case isError[*nvme.BlockedError](err):
		return "blocked"
	case isError[*nvme.RefusedError](err):
		return "refused"
	case isError[*nvme.TimeoutError](err):
		return "timeout"
	case isError[*nvme.VerifyError](err):
		return "verification"
	case isError[*nvme.ChangedError](err), isError[*nvme.LayoutError](err), isError[*changedError](err):
		return "changed"
	}

	return causeOther
}
