package store

import (
	"context"
	"time"
)

// AuditEntry records an operator's override of a safety check.
type AuditEntry struct {
	ID      string    `db:"uuid" json:"id"`         // chosen by the caller; an entry is stored once per ID
	Time    time.Time `db:"created_at" json:"time"` // set by the store
	Actor   string    `db:"actor" json:"actor"`     // user and host that ran the command
	Action  string    `db:"action" json:"action"`   // the command, such as "arq release"
	Subject string    `db:"subject" json:"subject"` // UUID of the device, ARQ or instance
	Detail  string    `db:"detail" json:"detail"`
}

func auditTable() extensionTable {
	return extensionTable{
		name: "go_cyborg_audit_log",
		columns: []string{
			"id {id}", "uuid VARCHAR(36) NOT NULL UNIQUE", "created_at {time} NOT NULL", "actor {text} NOT NULL",
			"`action` VARCHAR(64) NOT NULL", "subject VARCHAR(255) NOT NULL", "detail {blob}",
		},
		feature: "audited commands of cyborg-manage",
	}
}

// AppendAudit stores an audit entry. It returns [ErrNoExtensions] without the extension tables.
func (s *Store) AppendAudit(ctx context.Context, e AuditEntry) error {
	return s.write(ctx, "AppendAudit", func(t *tx) error { return t.appendAudit(ctx, e) })
}

// appendAudit is [Store.AppendAudit] within the transaction that makes the audited change.
func (t *tx) appendAudit(ctx context.Context, e AuditEntry) error {
	if err := t.requireExtensions(ctx); err != nil {
		return err
	}
	_, err := t.exec(ctx, "INSERT INTO go_cyborg_audit_log (uuid, created_at, actor, `action`, subject, detail) VALUES (?, ?, ?, ?, ?, ?)"+
		t.s.d.onConflict("uuid"), e.ID, t.now(), e.Actor, e.Action, e.Subject, []byte(e.Detail))
	return err
}

// appendOptionalAudit is [tx.appendAudit] for a change that also works without the extension tables.
func (t *tx) appendOptionalAudit(ctx context.Context, entries ...AuditEntry) error {
	for _, e := range entries {
		if err := t.appendAudit(ctx, e); err != nil {
			return IgnoreNoExtensions(err)
		}
	}
	return nil
}

// AuditLog returns all audit entries, oldest first. It returns [ErrNoExtensions] without the extension tables.
func (s *Store) AuditLog(ctx context.Context) ([]AuditEntry, error) {
	entries, err := queryExtension[AuditEntry](ctx, s, "AuditLog",
		"SELECT uuid, created_at, actor, `action`, subject, COALESCE(detail, '') AS detail FROM go_cyborg_audit_log ORDER BY id")
	return append([]AuditEntry{}, entries...), err
}
