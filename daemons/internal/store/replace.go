package store

import (
	"context"
	"errors"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/reconcile"
)

// replacedSetSize is the SetSize of a bind that [Store.ReplaceDevice] has ended.
const replacedSetSize = -1

// IsReplaced reports whether an operator has given the instance another device in place of this one. The instance has not
// given up its data.
func (a BindRecord) IsReplaced() bool { return a.SetSize == replacedSetSize }

// WasReplaced reports whether the last bind of a device, which may have been removed, ended with a replacement.
func (s *Store) WasReplaced(ctx context.Context, device string) (bool, error) {
	var last BindRecord
	err := s.readWithoutTx(ctx, "WasReplaced", func(t *tx) (err error) {
		last, _, err = t.lastBind(ctx, device)
		return err
	})
	return last.IsReplaced(), err
}

// VacateDevice applies [hardware.Register.Vacate], and stores the audit entry unless the call is a repetition.
func (s *Store) VacateDevice(ctx context.Context, host, device string, e AuditEntry) (isDue bool, err error) {
	err = s.write(ctx, "VacateDevice", func(t *tx) error {
		record, register, err := t.lockRegister(ctx, host)
		if err != nil {
			return err
		}
		h, err := t.readWholeDevices(ctx, "d.uuid", device)
		if err != nil || len(h.Devices) == 0 {
			return err
		}
		var isNew bool
		if isDue, isNew = register.Vacate(&h.Devices[0], record.Status); !isNew {
			return nil
		}
		if err := t.saveRegister(ctx, host, register); err != nil {
			return err
		}
		if err := t.saveHardware(ctx, host, record, ", digest = ''"); err != nil { // so that the next period reaches checkCensus
			return err
		}
		return t.appendAudit(ctx, e)
	})
	return isDue, err
}

// Replacement asks to move ARQs of one instance from a failed device to another provider of its host.
type Replacement struct {
	Host     string
	Failed   *reconcile.Device
	Requests []arq.Request // as the caller read them
	Provider string
	Audit    AuditEntry
}

// ReplaceDevice releases the ARQs and binds them again, with the checks of [Store.Begin], in one transaction. They keep
// their UUIDs and their order. It returns a *[RestoreError] and changes nothing if a bind is refused. The caller reserves
// the new device and creates mediated devices.
func (s *Store) ReplaceDevice(ctx context.Context, r Replacement) (out Restored, err error) {
	var refused *RestoreError
	err = s.write(ctx, "ReplaceDevice", func(t *tx) (err error) {
		out, err = t.replaceDevice(ctx, r)
		refused, _ = errors.AsType[*RestoreError](err)
		return err
	})
	if refused != nil {
		return Restored{}, refused
	}
	return out, err
}

func (t *tx) replaceDevice(ctx context.Context, r Replacement) (out Restored, err error) {
	if err := t.endPromises(ctx, r); err != nil {
		return out, err
	}
	if _, err := t.lockTopology(ctx, r.Host); err != nil {
		return out, err
	}
	for _, read := range r.Requests {
		q, err := t.lockRequestWithHandle(ctx, read.UUID)
		if err != nil {
			return out, err
		}
		if t.maybeCommitted && q.DeviceRPUUID == r.Provider {
			continue
		}
		if !q.UpdatedAt.Equal(read.UpdatedAt) || q.DeviceRPUUID != read.DeviceRPUUID {
			return out, &RestoreError{Reason: "the ARQs of the instance have changed meanwhile"}
		}
		released, err := t.releaseReplaced(ctx, q)
		if err != nil {
			return out, err
		}
		out.Released = append(out.Released, released)
	}
	sortByFormerAddress(out.Released)
	for _, released := range out.Released {
		if err := t.bindReplacement(ctx, released.Before, r.Provider); err != nil {
			return out, err
		}
	}
	if out.Bound, err = t.readRequests(ctx, "e.instance_uuid = ?", r.Requests[0].InstanceUUID); err != nil {
		return out, err
	}
	return out, t.appendAudit(ctx, r.Audit)
}

// endPromises lets a bind take the successor of the failed device. If that device has further holders, the next census
// makes the promise again.
func (t *tx) endPromises(ctx context.Context, r Replacement) error {
	record, err := t.lockHardware(ctx, r.Host)
	if err != nil || record.ListPromises(r.Failed) == nil {
		return err
	}
	record.EndPromises(r.Failed)
	return t.saveHardware(ctx, r.Host, record, ", digest = ''")
}

// releaseReplaced takes its handle from a locked request, and marks its bind record.
func (t *tx) releaseReplaced(ctx context.Context, q arq.Request) (out arq.Released, err error) {
	out = arq.Released{Before: q, After: q}
	if err := t.ensureBindRecords(ctx, q); err != nil {
		return out, err
	}
	if err := t.markReplaced(ctx, q.InstanceUUID, q.Handle.UUID); err != nil {
		return out, err
	}
	if out.Settlement, err = t.releaseHandle(ctx, &q, arq.LeaveDelete); err != nil {
		return out, err
	}
	q.State = arq.Unbound
	q.Handle = nil
	q.DeployableID = 0
	return out, t.saveRequest(ctx, &q, q.UpdatedAt)
}

// markReplaced marks all unerased binds of an instance to the handles. An agent may know the owner by an earlier bind, which
// arq restore has repeated.
func (t *tx) markReplaced(ctx context.Context, instance string, handles ...string) error {
	for _, handle := range handles {
		if _, err := t.exec(ctx, "UPDATE go_cyborg_assignments SET set_size = ? WHERE instance_uuid = ? AND handle_uuid = ? AND erases = 0",
			replacedSetSize, instance, handle); err != nil {
			return err
		}
	}
	return nil
}

// bindReplacement completes a bind at once, because the server is stopped and nothing waits for the host.
func (t *tx) bindReplacement(ctx context.Context, q arq.Request, provider string) error {
	b := arq.Bind{UUID: q.UUID, Hostname: q.Hostname, DeviceRPUUID: provider, InstanceUUID: q.InstanceUUID, ProjectID: q.ProjectID}
	if err := t.checkNeedsNoImage(ctx, q.Group, b); err != nil {
		return err
	}
	q.State = arq.Unbound
	q.DeviceRPUUID = provider
	refused, err := t.bind(ctx, &q, b)
	switch {
	case err != nil:
		return err
	case refused != nil:
		return &RestoreError{Reason: refused.Error()}
	case q.State == arq.Bound:
		return nil
	}
	if _, err := t.deleteLeases(ctx, Attempt(q)); err != nil {
		return err
	}
	return t.finishBind(ctx, &q, arq.Outcome{Event: arq.EventStepDone})
}

// checkNeedsNoImage refuses an FPGA that would have to be programmed.
func (t *tx) checkNeedsNoImage(ctx context.Context, group arq.Group, b arq.Bind) error {
	p, err := t.findBindTarget(ctx, b)
	if err != nil || p == nil {
		return err
	}
	if program, err := group.Program(); err != nil || program.Needed(value(p.BitstreamID)) {
		return &RestoreError{Reason: "it would have to be programmed for the device profile"}
	}
	return nil
}
