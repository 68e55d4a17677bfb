package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/go-cyborg/cyborg/arq"
)

// StepExpiry is how long the mark of a step counts as that of a running one
// after it was renewed last, by the database's clock. An expired mark frees
// nothing: it says that nobody knows how the step ended.
const StepExpiry = 90 * time.Second

// ErrStepLost says that a step is not the caller's any more: an operator has
// released it, or somebody else has taken it over after it had expired.
var ErrStepLost = errors.New("the step is not this conductor's any more")

// ErrLoaded says that a device carries the image already that a request wants.
var ErrLoaded = errors.New("the device carries the image already")

// DeviceBusyError says that a device cannot be programmed now, because it is
// being programmed already, or because nobody knows whether it still is.
type DeviceBusyError struct {
	Device string // uuid
	Handle string // uuid of the attach handle that the programming has
}

// Error implements error.
func (e *DeviceBusyError) Error() string {
	return fmt.Sprintf("device %s is being programmed for attach handle %s (cyborg-conductor steps)", e.Device, e.Handle)
}

// Attempt names the bind that a request was begun with, and with it the run of
// its step: the time of the last change differs from bind to bind, see later.
func Attempt(started arq.Request) string {
	return started.UUID + " " + started.UpdatedAt.UTC().Format(time.RFC3339Nano)
}

// beginStep marks the handle of a request that became BindStarted. The
// handle's row is locked.
func (t *tx) beginStep(ctx context.Context, q *arq.Request) error {
	return t.mark(ctx, stepMark{handle: *q.Handle, attempt: Attempt(*q), kind: q.Step(), request: q.ID})
}

// AskHost notes that the host is about to be asked for something: from then on
// only its answer says how the step ended. [ErrStepLost]: it must not be asked.
func (s *Store) AskHost(ctx context.Context, attempt string) error {
	return s.write(ctx, "AskHost", func(t *tx) error { return t.askHost(ctx, attempt) })
}

// StartProgramming notes that the FPGA of a started bind is about to be
// programmed. Until [Store.Finish] or [Store.EndStep] names the image nobody
// knows what the deployable carries, so its bitstream_id goes and a later bind
// programs it again. A request that is not BindStarted by that bind any more is
// an [*arq.BadStateError]; while any handle of the device is being programmed
// for, the answer is a [*DeviceBusyError]. [ErrLoaded]: nothing needs doing.
func (s *Store) StartProgramming(ctx context.Context, started arq.Request) error {
	return s.write(ctx, "StartProgramming", func(t *tx) error {
		q, err := t.lockOwner(ctx, started.UUID)
		if err != nil {
			return err
		}
		if q.State != arq.BindStarted {
			return badState(q, arq.EventStepDone)
		}
		if err := sameStart(q, started); err != nil {
			return err
		}
		attempt := Attempt(started)
		if err := t.alone(ctx, q.Device, attempt); err != nil {
			return err
		}
		if loaded, err := t.loaded(ctx, q); err != nil || loaded {
			return cmp.Or(err, ErrLoaded)
		}
		if err := t.askHost(ctx, attempt); err != nil {
			return err
		}
		_, err = t.exec(ctx, "UPDATE deployables SET bitstream_id = NULL WHERE id = ?", q.DeployableID)
		return err
	})
}

// loaded reports whether the deployable of a request carries the image that it
// wants: whoever had the device before may have loaded it.
func (t *tx) loaded(ctx context.Context, q arq.Request) (bool, error) {
	want, err := q.Group.Program()
	if err != nil || want.BitstreamID == "" {
		return false, err
	}
	var carries *string
	_, err = t.one(ctx, &carries, "SELECT bitstream_id FROM deployables WHERE id = ?", q.DeployableID)
	return value(carries) == want.BitstreamID, err
}

// alone locks a device and refuses it while another attempt programs it.
func (t *tx) alone(ctx context.Context, d arq.Device, attempt string) error {
	var id int64
	if _, err := t.one(ctx, &id, "SELECT id FROM devices WHERE id = ?"+t.s.d.forUpdate, d.ID); err != nil {
		return err
	}
	handle, busy, err := t.findProgrammingLease(ctx, d.ID, attempt)
	if err == nil && busy {
		return &DeviceBusyError{Device: d.UUID, Handle: handle}
	}
	return err
}

// EndStep takes the mark off: the step has ended, and its bind without it. An
// image that it has loaded becomes the deployable's bitstream_id. A handle that
// no request names is free. A step that is not this attempt's any more is left
// alone.
func (s *Store) EndStep(ctx context.Context, attempt, bitstream string) error {
	return s.write(ctx, "EndStep", func(t *tx) error {
		handles, err := t.lockLeasedHandles(ctx, attempt) // all of one deployable
		if err != nil || len(handles) == 0 {
			return err
		}
		if bitstream != "" {
			if _, err := t.exec(ctx, "UPDATE deployables SET bitstream_id = ? WHERE id = (SELECT deployable_id FROM attach_handles WHERE id = ?)",
				bitstream, handles[0]); err != nil {
				return err
			}
		}
		for _, h := range handles {
			if err := t.freeOwnerless(ctx, h); err != nil {
				return err
			}
		}
		_, err = t.dropStep(ctx, attempt)
		return err
	})
}

// freeOwnerless gives back a handle whose step ends and that no request names.
// Those of NVMe devices are in use until the device is erased.
func (t *tx) freeOwnerless(ctx context.Context, handle int64) error {
	_, err := t.exec(ctx, "UPDATE attach_handles SET in_use = FALSE, updated_at = ? WHERE id = ? AND in_use = TRUE AND NOT EXISTS"+
		" (SELECT 1 FROM extended_accelerator_requests e WHERE e.attach_handle_id = attach_handles.id) AND NOT EXISTS"+
		" (SELECT 1 FROM deployables p JOIN devices d ON d.id = p.device_id WHERE p.id = attach_handles.deployable_id AND d.`type` = 'NVME')", t.now(), handle)
	return err
}
