package store

import (
	"context"
	"errors"
	"time"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/reconcile"
)

// Finish ends the outside step of a bind, which the request describes as it was
// begun. It must still be BindStarted by that bind, and a step that is done must
// still be the bind's: anything else is an [*arq.BadStateError]. A step that
// failed gives the handle back. One that timed out leaves it with the request
// until that is unbound, and keeps its mark: [Store.EndStep] takes it off. An
// NVMe device goes on offer again when the request is Bound and nobody has
// claimed its deployable since [Store.Begin]; the next report does it otherwise.
func (s *Store) Finish(ctx context.Context, started arq.Request, o arq.Outcome) (arq.Request, error) {
	var q arq.Request
	err := s.write(ctx, "Finish", func(t *tx) error {
		var err error
		if q, err = t.lockOwner(ctx, started.UUID); err != nil {
			return err
		}
		if _, err := q.State.Next(o.Event); err != nil {
			if after, _ := arq.BindStarted.Next(o.Event); t.again && q.State == after {
				return nil
			}
			return badState(q, o.Event)
		}
		if err := sameStart(q, started); err != nil {
			return err
		}
		if o.Event != arq.EventStepTimedOut {
			n, err := t.dropStep(ctx, Attempt(started))
			if err == nil && n == 0 && o.Event == arq.EventStepDone {
				err = superseded(q)
			}
			if err != nil {
				return err
			}
		}
		return t.finish(ctx, &q, o)
	})
	if err != nil {
		return arq.Request{}, err
	}
	return q, nil
}

// finish writes how the bind of a locked request ended.
func (t *tx) finish(ctx context.Context, q *arq.Request, o arq.Outcome) error {
	claimed := q.UpdatedAt
	q.State, _ = q.State.Next(o.Event)
	if o.BitstreamID != "" && q.DeployableID != 0 {
		if _, err := t.exec(ctx, "UPDATE deployables SET bitstream_id = ? WHERE id = ?", o.BitstreamID, q.DeployableID); err != nil {
			return err
		}
	}
	if q.State == arq.Bound && q.Device.Type == arq.DeviceTypeNVMe {
		if _, err := t.exec(ctx, "UPDATE deployables SET rp_uuid = ? WHERE id = ? AND rp_uuid IS NULL AND updated_at = ?",
			q.DeviceRPUUID, q.DeployableID, t.s.d.time(claimed)); err != nil {
			return err
		}
	}
	if !o.KeepsHandle() {
		if err := t.free(ctx, q); err != nil {
			return err
		}
		q.Handle, q.DeployableID, q.DeployableUUID, q.Device = nil, 0, "", arq.Device{}
	}
	if err := t.saveRequest(ctx, q, t.s.later(claimed)); err != nil {
		return err
	}
	return t.recordAssignment(ctx, *q)
}

// sameStart is an error when the started bind of a request is another one than
// that which somebody works on: meanwhile that was undone. The time of its last
// change tells them apart, see later.
func sameStart(q, started arq.Request) error {
	if q.UpdatedAt.Equal(started.UpdatedAt) {
		return nil
	}
	return superseded(q)
}

func superseded(q arq.Request) error {
	return &supersededError{arq.BadStateError{UUID: q.UUID, Have: q.State, Want: arq.EventStepDone.From()}}
}

// supersededError is a bad state although the state has the right name.
type supersededError struct{ arq.BadStateError }

func (e *supersededError) Error() string {
	return "request " + e.UUID + " was changed since the bind that ends began: it is not of this bind any more"
}

func (e *supersededError) Unwrap() error { return &e.BadStateError }

// Release takes the handle from a request and unbinds or deletes it, in one
// transaction. What becomes of the handle is [arq.Settle]'s decision: free, or
// kept in use without an owner until its NVMe device has been erased or, after a
// deletion, its mediated device removed. The latter is a step of the attempt
// [Attempt] of the request as it was; whoever deletes carries it out and calls
// [Store.EndStep]. A step that has the handle already keeps it.
func (s *Store) Release(ctx context.Context, id string, how arq.Leave) (arq.Released, error) {
	out, _, err := s.release(ctx, "Release", id, how, nil)
	return out, err
}

// BoundError says that a request belongs to an instance.
type BoundError struct{ UUID, Instance string }

// Error implements error.
func (e *BoundError) Error() string {
	return "request " + e.UUID + " is bound to instance " + e.Instance
}

// DeleteUnbound is [Store.Release] with [arq.LeaveDelete] for who may not touch a request of an instance. One that has
// been bound meanwhile stays, and the error is a *[BoundError].
func (s *Store) DeleteUnbound(ctx context.Context, id string) (arq.Released, error) {
	out, _, err := s.release(ctx, "DeleteUnbound", id, arq.LeaveDelete, func(_ *tx, q arq.Request) (bool, error) {
		if q.InstanceUUID != "" {
			return false, &BoundError{UUID: q.UUID, Instance: q.InstanceUUID}
		}
		return true, nil
	})
	return out, err
}

// ReleaseToStep is [Store.Release] for a request whose handle a step has: who
// ends the step also takes back what it made. Otherwise it does nothing and
// says so.
func (s *Store) ReleaseToStep(ctx context.Context, id string, how arq.Leave) (released bool, err error) {
	_, released, err = s.release(ctx, "ReleaseToStep", id, how, func(t *tx, q arq.Request) (bool, error) { return t.stepHas(ctx, q.Handle) })
	return released, err
}

// release does nothing where may, if there is one, says so of the locked request.
func (s *Store) release(ctx context.Context, op, id string, how arq.Leave, may func(*tx, arq.Request) (bool, error)) (out arq.Released, released bool, err error) {
	err = s.write(ctx, op, func(t *tx) error {
		released = true
		q, err := t.lockOwner(ctx, id)
		if err != nil {
			if missing := new(arq.NotFoundError); how == arq.LeaveDelete && t.again && errors.As(err, &missing) {
				return nil // an attempt whose COMMIT was not answered deleted it
			}
			return err
		}
		if may != nil {
			if released, err = may(t, q); err != nil || !released {
				return err
			}
		}
		out, err = t.release(ctx, q, how)
		return err
	})
	if err != nil {
		return arq.Released{}, false, err
	}
	return out, released, nil
}

// stepHas reports whether a step has a handle.
func (t *tx) stepHas(ctx context.Context, h *arq.Handle) (has bool, err error) {
	if h == nil {
		return false, nil
	}
	var n int
	return t.one(ctx, &n, "SELECT 1 FROM attach_handles h WHERE h.id = ? AND "+hasStep, h.ID)
}

// release does the work of Release on a request that is locked.
func (t *tx) release(ctx context.Context, q arq.Request, how arq.Leave) (arq.Released, error) {
	out := arq.Released{Before: q, Settlement: arq.SettleNothing}
	var err error
	if q.Handle != nil {
		if err := t.ensureAssignments(ctx, q); err != nil {
			return out, err
		}
		if out.Settlement, err = t.settle(ctx, &q, how); err != nil {
			return out, err
		}
	}
	q.State, _ = q.State.Next(how.Event())
	q.Hostname, q.DeviceRPUUID, q.InstanceUUID = "", "", ""
	q.Handle, q.DeployableID, q.DeployableUUID, q.Device = nil, 0, "", arq.Device{}
	if how == arq.LeaveDelete {
		out.After = out.Before
		_, err = t.exec(ctx, "DELETE FROM extended_accelerator_requests WHERE id = ?", q.ID)
		return out, err
	}
	err = t.saveRequest(ctx, &q, t.s.later(q.UpdatedAt))
	out.After = q
	return out, err
}

// settle frees the handle of a request that leaves, or keeps it for what is owed.
func (t *tx) settle(ctx context.Context, q *arq.Request, leave arq.Leave) (arq.Settlement, error) {
	if q.Device.Type == arq.DeviceTypeNVMe {
		// device_state decides, so it is read again under the row's lock.
		var state *string
		if _, err := t.one(ctx, &state, "SELECT device_state FROM devices WHERE id = ?"+t.s.d.forUpdate, q.Device.ID); err != nil {
			return "", err
		}
		q.Device.State = value(state)
	}
	how := arq.Settle(q.Device.Type, q.State, q.Device.State)
	switch {
	case how != arq.SettleFree:
		return how, t.oweCleanup(ctx, q.Device.ID)
	case leave == arq.LeaveDelete && q.Handle.Type == arq.HandleMDEV && q.Hostname != "":
		has, err := t.stepHas(ctx, q.Handle)
		if err != nil {
			return "", err
		}
		if !has {
			return arq.SettleRemove, t.mark(ctx, stepMark{
				handle: *q.Handle, attempt: Attempt(*q), kind: arq.StepRemove, asked: true, request: q.ID,
			})
		}
	}
	return how, t.free(ctx, q)
}

// free gives a request's handle back, unless another request names it too: the
// peer can make such rows, and the other guest may be running. An NVMe device
// that was allocated for the request is available again, and off offer until
// the next report: a report meanwhile may have offered it with all of its
// inventory reserved, and would take that for done.
func (t *tx) free(ctx context.Context, q *arq.Request) error {
	if q.Handle == nil {
		return nil
	}
	if q.Device.Type == arq.DeviceTypeNVMe {
		undone, err := t.move(ctx, q.Device.ID, nvme.EventBindUndone, t.now(), "")
		if undone {
			_, err = t.withdrawDevice(ctx, q.Device.ID)
		}
		if err != nil {
			return err
		}
	}
	_, err := t.exec(ctx, "UPDATE attach_handles SET in_use = FALSE, updated_at = ? WHERE id = ? AND NOT EXISTS"+
		" (SELECT 1 FROM extended_accelerator_requests e WHERE e.attach_handle_id = attach_handles.id AND e.id <> ?)",
		t.now(), q.Handle.ID, q.ID)
	return err
}

// oweCleanup marks a device as owing its erasure: three locks at once, state,
// handles in use, and nothing on offer. A row need not have known of the guest.
// A device that is on its way already keeps its state.
func (t *tx) oweCleanup(ctx context.Context, device int64) error {
	if _, err := t.exec(ctx, "UPDATE devices SET device_state = ?, updated_at = ? WHERE id = ?"+
		" AND (device_state IS NULL OR device_state IN "+inService()+")", string(nvme.PendingCleaning), t.now(), device); err != nil {
		return err
	}
	if _, err := t.exec(ctx, "UPDATE attach_handles SET in_use = TRUE, updated_at = ? WHERE deployable_id IN"+
		" (SELECT id FROM deployables WHERE device_id = ?)", t.now(), device); err != nil {
		return err
	}
	_, err := t.withdrawDevice(ctx, device)
	return err
}

// withdrawDevice takes every deployable of a device off offer and moves their
// versions, so that no claim on them survives. It returns the claims of those
// that were on offer.
func (t *tx) withdrawDevice(ctx context.Context, device int64) (offered []reconcile.Claim, err error) {
	var versions []struct {
		ID        int64      `db:"id"`
		Offer     *string    `db:"rp_uuid"`
		UpdatedAt *time.Time `db:"updated_at"`
	}
	if err := t.all(ctx, &versions, "SELECT id, rp_uuid, updated_at FROM deployables WHERE device_id = ? ORDER BY id"+t.s.d.forUpdate, device); err != nil {
		return nil, err
	}
	for _, v := range versions {
		at := t.s.later(utc(v.UpdatedAt))
		if _, err := t.exec(ctx, "UPDATE deployables SET rp_uuid = NULL, updated_at = ? WHERE id = ?", t.s.d.time(at), v.ID); err != nil {
			return nil, err
		}
		if value(v.Offer) != "" {
			offered = append(offered, reconcile.Claim{ID: v.ID, UpdatedAt: at, Offer: *v.Offer})
		}
	}
	return offered, nil
}
