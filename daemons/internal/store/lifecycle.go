package store

import (
	"context"
	"strings"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
)

// BeginCleanup gives an NVMe device that waits for its erase to an attempt of its host's agent, and moves it to cleaning.
// The attempt has the mark of a step until it ends the cleanup; calling again renews the mark. One that was not renewed for
// [StepExpiry] may be taken over by another attempt. A device that a request has, that is in no state for it, or whose drive a
// guest got on another host is a *[cyborg.CleanupError], and nothing is written; a missing one is an [*arq.NotFoundError].
func (s *Store) BeginCleanup(ctx context.Context, device, attempt string) error {
	return s.cleanup(ctx, "BeginCleanup", device, attempt, func(t *tx, d cleaned) error {
		if d.State == nvme.Cleaning && d.Attempt == attempt {
			return t.renewLease(ctx, attempt)
		}
		switch {
		case d.Request:
			return d.refuse("an accelerator request has it")
		case d.Handle.ID == 0:
			return d.refuse("it has no attach handle")
		case d.State == nvme.Cleaning && d.Running:
			return d.refuse("another attempt cleans it")
		}
		if err := t.untwin(ctx, d); err != nil {
			return err
		}
		if d.State != nvme.Cleaning {
			if err := t.lead(ctx, d, nvme.EventBegin); err != nil {
				return err
			}
		}
		if d.Attempt != "" {
			if _, err := t.dropStep(ctx, d.Attempt); err != nil {
				return err
			}
		}
		if err := t.countErase(ctx, device, 1); err != nil {
			return err
		}
		if err := t.countTwinErases(ctx, d); err != nil {
			return err
		}
		return t.mark(ctx, stepMark{handle: d.Handle, attempt: attempt, kind: arq.StepClean, asked: true})
	})
}

// ReleaseCleanup gives a device back that its attempt has not touched: it waits for its erase again. Errors: as
// [Store.BeginCleanup]; an attempt that does not clean the device is refused.
func (s *Store) ReleaseCleanup(ctx context.Context, device, attempt string) error {
	return s.cleanup(ctx, "ReleaseCleanup", device, attempt, func(t *tx, d cleaned) error {
		if d.State == nvme.PendingCleaning && d.Attempt == "" { // its answer was lost
			return nil
		}
		if err := t.end(ctx, d, attempt, nvme.EventPostpone); err != nil {
			return err
		}
		return t.countErase(ctx, device, -1)
	})
}

// FinishCleanup records how an attempt ended: with a device that is available, whose handles are free then, or in error,
// from where only an operator takes it out. The deployables of one that is available are off offer until the next report:
// Placement still has them reserved. Errors: as [Store.ReleaseCleanup]. An attempt that has ended already may say the same
// again until the device has another guest.
func (s *Store) FinishCleanup(ctx context.Context, device, attempt string, outcome cyborg.DeviceState, reason string) error {
	event := nvme.EventFail
	if outcome == cyborg.Available {
		event = nvme.EventCleaned
	}
	err := s.cleanup(ctx, "FinishCleanup", device, attempt, func(t *tx, d cleaned) error {
		if d.State == nvme.State(outcome) && d.Attempt == "" { // its answer was lost
			return nil
		}
		if err := t.end(ctx, d, attempt, event); err != nil || event != nvme.EventCleaned {
			return err
		}
		return t.freeDevice(ctx, d)
	})
	if err == nil && event == nvme.EventFail {
		s.log.WarnContext(ctx, "an nvme drive was not erased and is given to nobody", "device", device, "attempt", attempt, "reason", reason)
	}
	return err
}

// DoubtDevice has a device erased that is available and shows signs of use; one that waits for its erase already needs no
// doubt. One in another state, or that a request has, is a *[cyborg.CleanupError].
func (s *Store) DoubtDevice(ctx context.Context, device, reason string) error {
	return s.cleanup(ctx, "DoubtDevice", device, "", func(t *tx, d cleaned) error { return t.markDirty(ctx, d, reason) })
}

// markDirty moves an available drive to pending_cleaning.
func (t *tx) markDirty(ctx context.Context, d cleaned, reason string) error {
	if d.Request {
		return d.refuse("an accelerator request has it")
	}
	if d.State == nvme.PendingCleaning { // a repeated call
		return nil
	}
	if _, err := d.State.Next(nvme.EventSuspectDirty); err != nil {
		return d.refuse(err.Error())
	}
	t.s.log.WarnContext(ctx, "withdrawing an available nvme drive until it is erased again", "device", d.UUID, "reason", reason)
	return t.oweCleanup(ctx, d.ID)
}

// RetryCleanup has a device erased whose last erase failed. Errors: as [Store.BeginCleanup].
func (s *Store) RetryCleanup(ctx context.Context, device string) error {
	return s.cleanup(ctx, "RetryCleanup", device, "", func(t *tx, d cleaned) error {
		_, err := t.obey(ctx, d, nvme.EventRetry, nvme.PendingCleaning)
		return err
	})
}

// ForceAvailable declares a device clean whose erase failed, on the word of an operator. Errors: as [Store.BeginCleanup].
func (s *Store) ForceAvailable(ctx context.Context, device string) error {
	return s.cleanup(ctx, "ForceAvailable", device, "", func(t *tx, d cleaned) error {
		if err := t.untwin(ctx, d); err != nil {
			return err
		}
		if led, err := t.obey(ctx, d, nvme.EventForce, nvme.Available); err != nil || !led {
			return err
		}
		return t.freeDevice(ctx, d)
	})
}

// RemoveUncleaned deletes a device that owes its erase and that no request has: its host is given up. Should the host come back,
// the drive is a new one, which is erased first. One that an attempt cleans, or in another state, is a *[cyborg.CleanupError].
func (s *Store) RemoveUncleaned(ctx context.Context, device string) error {
	err := s.cleanup(ctx, "RemoveUncleaned", device, "", func(t *tx, d cleaned) error {
		switch {
		case d.Request:
			return d.refuse("an accelerator request has it")
		case d.Running:
			return d.refuse("its host's agent erases it")
		case d.State.InService():
			return d.refuse("it owes no erase")
		}
		if d.Attempt != "" {
			if _, err := t.dropStep(ctx, d.Attempt); err != nil {
				return err
			}
		}
		if err := t.clearEraseWait(ctx, device); err != nil {
			return err
		}
		now, err := t.lockDevice(ctx, d.ID)
		if err != nil {
			return err
		}
		return t.deleteDevice(ctx, now)
	})
	return refusal(err)
}

// obey moves a device that no request has as an operator wants it, unless an attempt whose COMMIT was not answered did.
func (t *tx) obey(ctx context.Context, d cleaned, e nvme.Event, to nvme.State) (led bool, err error) {
	switch {
	case t.again && d.State == to:
		return false, nil
	case d.Request:
		return false, d.refuse("an accelerator request has it")
	}
	return true, t.lead(ctx, d, e)
}

// cleaned is an NVMe device as its life cycle sees it.
type cleaned struct {
	ID      int64
	UUID    string
	State   nvme.State
	Handle  arq.Handle // its first
	Request bool       // an accelerator request has a handle of it
	Attempt string     // that has the mark of its cleanup; "" for none
	Running bool       // the mark was renewed in time
}

func (d cleaned) refuse(reason string) error {
	return &cyborg.CleanupError{UUID: d.UUID, State: string(d.State), Reason: reason}
}

// cleanup changes a device whose row is locked.
func (s *Store) cleanup(ctx context.Context, op, device, attempt string, change func(*tx, cleaned) error) error {
	err := s.write(ctx, op, func(t *tx) error {
		d, err := t.lockCleaned(ctx, device)
		if err != nil {
			return err
		}
		return change(t, d)
	})
	if err == nil {
		s.log.DebugContext(ctx, "life cycle of an nvme drive", "op", op, "device", device, "attempt", attempt)
	}
	return err
}

// lockCleaned locks an NVMe device's row, and reads what has the device.
func (t *tx) lockCleaned(ctx context.Context, device string) (cleaned, error) {
	var row struct {
		ID    int64   `db:"id"`
		Type  string  `db:"type"`
		State *string `db:"device_state"`
	}
	found, err := t.one(ctx, &row, "SELECT id, `type`, device_state FROM devices WHERE uuid = ?"+t.s.d.forUpdate, device)
	d := cleaned{ID: row.ID, UUID: device, State: nvme.State(value(row.State))}
	switch {
	case err != nil:
		return cleaned{}, err
	case !found:
		return cleaned{}, notFound("Device", "uuid", device)
	case row.Type != arq.DeviceTypeNVMe:
		return cleaned{}, d.refuse("devices of type " + row.Type + " are never cleaned")
	}
	handles, err := t.readDriveHandles(ctx, d.ID)
	if err != nil {
		return cleaned{}, err
	}
	for i, h := range handles {
		if i == 0 {
			d.Handle = arq.Handle{ID: h.ID, UUID: h.UUID}
		}
		d.Request = d.Request || h.Request
		if h.Attempt != nil {
			d.Attempt, d.Running = *h.Attempt, !h.Expired
		}
	}
	return d, nil
}

// lead moves a device as the life cycle has it.
func (t *tx) lead(ctx context.Context, d cleaned, e nvme.Event) error {
	next, err := d.State.Next(e)
	if err != nil {
		return d.refuse(err.Error())
	}
	_, err = t.exec(ctx, "UPDATE devices SET device_state = ?, updated_at = ? WHERE id = ?", string(next), t.now(), d.ID)
	return err
}

// end ends the attempt that cleans a device.
func (t *tx) end(ctx context.Context, d cleaned, attempt string, e nvme.Event) error {
	if d.Attempt != attempt {
		return d.refuse("another attempt cleans it, or none")
	}
	if err := t.lead(ctx, d, e); err != nil {
		return err
	}
	_, err := t.dropStep(ctx, attempt)
	return err
}

// freeDevice gives back the handles of a device that has become available. It comes on offer with the next report.
func (t *tx) freeDevice(ctx context.Context, d cleaned) error {
	if err := t.clearEraseWait(ctx, d.UUID); err != nil {
		return err
	}
	if _, err := t.exec(ctx, "UPDATE attach_handles SET in_use = FALSE, updated_at = ? WHERE deployable_id IN"+
		" (SELECT id FROM deployables WHERE device_id = ?) AND NOT EXISTS"+
		" (SELECT 1 FROM extended_accelerator_requests e WHERE e.attach_handle_id = attach_handles.id)", t.now(), d.ID); err != nil {
		return err
	}
	_, err := t.withdrawDevice(ctx, d.ID)
	return err
}

// move leads a device through an event if its state takes it, and says whether it did. and is a further condition, such as
// " AND status = 'enabled'", or "".
func (t *tx) move(ctx context.Context, device int64, e nvme.Event, at any, and string) (bool, error) {
	for _, from := range e.From() {
		to, err := from.Next(e)
		if err != nil {
			return false, err
		}
		n, err := t.exec(ctx, "UPDATE devices SET device_state = ?, updated_at = ? WHERE id = ? AND device_state = ?"+and, string(to), at, device, string(from))
		if err != nil || n > 0 {
			return n > 0, err
		}
	}
	return false, nil
}

// inService is the SQL list of the states in which an NVMe device is free or with a guest.
func inService() string {
	var list []string
	for _, s := range nvme.States() {
		if s.InService() {
			list = append(list, "'"+string(s)+"'")
		}
	}
	return "(" + strings.Join(list, ", ") + ")"
}
