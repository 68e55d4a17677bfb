package store

import (
	"context"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/reconcile"
)

// The audited actions that change the status of a device. Their entries hold the reasons, and the disabled members of a set.
const (
	ActionDisable = "device disable"
	ActionEnable  = "device enable"
)

// SetDeviceStatus enables a device or puts it into maintenance. A missing
// device is an [*arq.NotFoundError].
//
// Enabling also unpublishes the device's deployables, because Placement still has them fully reserved. The caller
// should update Placement and then pass the returned claims to [Store.Offer]. If the caller does not, the next report
// publishes the deployables. A device in maintenance stays published, because every report reserves its inventory.
func (s *Store) SetDeviceStatus(ctx context.Context, id, status string) (withdrawn []reconcile.Claim, err error) {
	return s.SetDeviceStatusAs(ctx, "", id, status)
}

// SetDeviceStatusAs is like [Store.SetDeviceStatus], and audits a change if the extension tables exist. Without an actor, it only
// keeps the recorded reasons and members up to date.
func (s *Store) SetDeviceStatusAs(ctx context.Context, actor, id, status string) (withdrawn []reconcile.Claim, err error) {
	entry := newStatusEntry(orDefault(actor, unknownActor), strings.ToLower(id), status)
	return s.setDeviceStatus(ctx, id, func(t *tx, was string, recorded disablement) (string, error) {
		isAudited := actor != "" && was != status
		if isAudited {
			var err error
			if recorded, err = t.auditMissedChange(ctx, entry.Subject, was, recorded); err != nil {
				return status, IgnoreNoExtensions(err)
			}
		}
		endsRecord := status == reconcile.StatusEnabled && !recorded.isEmpty()
		widensRecord := status != reconcile.StatusEnabled && recorded.hasNamedMember && !recorded.coversWholeDevice()
		if isAudited || endsRecord || widensRecord {
			return status, t.appendOptionalAudit(ctx, entry)
		}
		return status, nil
	})
}

const unknownActor = "unknown"

// auditMissedChange brings the audit log in line with a device's status, as after a change through a Python or older API.
func (t *tx) auditMissedChange(ctx context.Context, device, status string, recorded disablement) (disablement, error) {
	isEnabled := status == reconcile.StatusEnabled
	if isEnabled == recorded.isEmpty() {
		return recorded, nil
	}
	missed := newStatusEntry(unknownActor, device, status)
	return recorded.apply(missed), t.appendAudit(ctx, missed)
}

func newStatusEntry(actor, device, status string) AuditEntry {
	e := AuditEntry{ID: uuid.NewString(), Actor: actor, Action: ActionDisable, Subject: device}
	if status == reconcile.StatusEnabled {
		e.Action = ActionEnable
	}
	return e
}

// StatusChange is the result of [Store.SetDeviceStatusAudited].
type StatusChange struct {
	Withdrawn []reconcile.Claim
	IsEnabled bool
	IsChange  bool // of the status, a member or a reason

	remaining disablement
}

// DescribeReasons says why the device is still disabled.
func (c StatusChange) DescribeReasons(d *reconcile.Device) string { return c.remaining.describe(d) }

// SetDeviceStatusAudited is like [Store.SetDeviceStatus] for the subject of an entry with [ActionDisable] or [ActionEnable].
// It stores the entry in the same transaction, and returns [ErrNoExtensions] without the extension tables.
//
// If members of a set are given, the entry applies to each of them. The set is disabled while any member is.
func (s *Store) SetDeviceStatusAudited(ctx context.Context, e AuditEntry, members ...reconcile.Handle) (StatusChange, error) {
	entries := splitByMember(e, members)
	var result StatusChange
	withdrawn, err := s.setDeviceStatus(ctx, e.Subject, func(t *tx, was string, before disablement) (string, error) {
		before, err := t.auditMissedChange(ctx, e.Subject, was, before)
		if err != nil {
			return "", err
		}
		after := before
		for _, entry := range entries {
			if err := t.appendAudit(ctx, entry); err != nil {
				return "", err
			}
			after = after.apply(entry)
		}
		result = StatusChange{IsEnabled: after.isEmpty(), IsChange: t.maybeCommitted || !slices.Equal(before.parts, after.parts), remaining: after}
		if result.IsEnabled {
			return reconcile.StatusEnabled, nil
		}
		return reconcile.StatusMaintaining, nil
	})
	result.Withdrawn = withdrawn
	return result, err
}

// splitByMember returns one entry for each member, or else the entry itself.
func splitByMember(e AuditEntry, members []reconcile.Handle) []AuditEntry {
	if len(members) == 0 {
		if memberDetail.MatchString(e.Detail) { // a reason that was copied from the log must not name a member
			e.Detail = "note: " + e.Detail
		}
		return []AuditEntry{e}
	}
	entries := slices.Repeat([]AuditEntry{e}, len(members))
	for i, member := range members {
		entries[i].ID = uuid.NewString()
		entries[i].Detail = formatMemberDetail(member, e.Detail)
	}
	return entries
}

// statusDecision writes the audit entries of a locked device, and returns its new status.
type statusDecision func(t *tx, was string, recorded disablement) (status string, err error)

func (s *Store) setDeviceStatus(ctx context.Context, id string, decide statusDecision) (withdrawn []reconcile.Claim, err error) {
	err = s.write(ctx, "SetDeviceStatus", func(t *tx) error {
		if !t.maybeCommitted { // otherwise the earlier claims may be valid, and Offer skips those that are not
			withdrawn = nil
		}
		var was struct {
			ID     int64  `db:"id"`
			Status string `db:"status"`
		}
		if err := requireFound("Device", id)(t.lockOne(ctx, &was, "id, status", "devices", "uuid = ?", id)); err != nil {
			return err
		}
		recorded, err := t.readDisablement(ctx, id)
		if err != nil {
			return err
		}
		status, err := decide(t, was.Status, recorded)
		if err != nil {
			return err
		}
		_, err = t.exec(ctx, "UPDATE devices SET status = ?, updated_at = ? WHERE id = ?", status, t.now(), was.ID)
		if err != nil || status != reconcile.StatusEnabled || was.Status == status {
			return err
		}
		withdrawn, err = t.withdrawDevice(ctx, was.ID)
		return err
	})
	return withdrawn, err
}
