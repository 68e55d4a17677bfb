package store

import (
	"context"
	"slices"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/hardware"
)

// AuditEntry records a change by an operator.
type AuditEntry struct {
	ID      string    `db:"uuid" json:"id"`         // chosen by the caller; an entry is stored once per ID
	Time    time.Time `db:"created_at" json:"time"` // set by the store
	Actor   string    `db:"actor" json:"actor"`     // user and host that ran the command
	Action  string    `db:"action" json:"action"`   // the command, such as "arq release"
	Subject string    `db:"subject" json:"subject"` // a host, or the UUID of a device, attach handle, ARQ or instance
	Detail  string    `db:"detail" json:"detail"`
}

const selectAuditEntries = "SELECT uuid, created_at, actor, `action`, subject, COALESCE(detail, '') AS detail FROM go_cyborg_audit_log"

func auditTable() extensionTable {
	return extensionTable{
		name: "go_cyborg_audit_log",
		columns: []string{
			"id {id}", "uuid VARCHAR(36) NOT NULL UNIQUE", "created_at {time} NOT NULL", "actor {text} NOT NULL",
			"`action` VARCHAR(64) NOT NULL", "subject VARCHAR(255) NOT NULL", "detail {blob}",
		},
		indexes: []string{"subject"},
		feature: "audited commands of cyborg-manage",
	}
}

// indexAuditSubjects adds the index of version 7 to an older table on MySQL, where only a new table gets its declared indexes.
func indexAuditSubjects() ddl {
	return addIndex("go_cyborg_audit_log", "go_cyborg_audit_log_subject", "subject")
}

// AppendAudit stores an audit entry, and adds it to the history of its subject's cards. It returns
// [ErrNoExtensions] without the extension tables.
func (s *Store) AppendAudit(ctx context.Context, e AuditEntry) error {
	return s.write(ctx, "AppendAudit", func(t *tx) error { return t.appendAudit(ctx, e) })
}

// appendAudit is [Store.AppendAudit] within the transaction that makes the audited change.
func (t *tx) appendAudit(ctx context.Context, e AuditEntry) error {
	sites, err := t.findSubjectSites(ctx, e)
	if err != nil {
		return err
	}
	return t.appendAuditAt(ctx, e, sites)
}

// appendFunctionAudit is [tx.appendAudit] for a change of functions, which need not have devices.
func (t *tx) appendFunctionAudit(ctx context.Context, e AuditEntry, host string, functions ...hardware.Address) error {
	sites, err := t.readSiteMap(ctx, host)
	if err != nil {
		return err
	}
	return t.appendAuditAt(ctx, e, sites.findAll(functions))
}

// appendDevicesAudit is [tx.appendAudit] for a change of the devices of some binds.
func (t *tx) appendDevicesAudit(ctx context.Context, e AuditEntry, binds []BindRecord) error {
	if len(binds) == 0 {
		return t.appendAudit(ctx, e)
	}

	devices := make([]string, len(binds))
	for i, b := range binds {
		devices[i] = b.DeviceUUID
	}

	list, args := buildInList(devices)
	sites, err := t.readDeviceSites(ctx, "d.uuid IN "+list, args...)
	if err != nil {
		return err
	}

	return t.appendAuditAt(ctx, e, sites)
}

// findSubjectSites returns the sites of the device, ARQ or attach handle that an entry names. Another subject has none.
func (t *tx) findSubjectSites(ctx context.Context, e AuditEntry) ([]eventSite, error) {
	if present, err := t.hasVersion(ctx, eventVersion); !present {
		return nil, err
	}

	for _, condition := range []string{
		"d.uuid = ?",
		"d.id IN (SELECT y.device_id FROM extended_accelerator_requests x JOIN deployables y ON y.id = x.deployable_id WHERE x.uuid = ?)",
		"d.id IN (SELECT y.device_id FROM attach_handles x JOIN deployables y ON y.id = x.deployable_id WHERE x.uuid = ?)",
	} {
		if sites, err := t.readDeviceSites(ctx, condition, e.Subject); err != nil || len(sites) > 0 {
			return selectNamedMember(sites, e), err
		}
	}

	return nil, nil
}

// selectNamedMember narrows the sites of a set to the member that an entry disables or enables, if it names one.
func selectNamedMember(sites []eventSite, e AuditEntry) []eventSite {
	if e.Action != ActionDisable && e.Action != ActionEnable {
		return sites
	}

	member := parseDisabledPart(e.Detail).address
	if i := slices.IndexFunc(sites, func(s eventSite) bool { return s.Address == member }); i >= 0 {
		return sites[i : i+1]
	}

	return sites
}

func newActionRow(e AuditEntry) eventRow {
	return eventRow{UUID: e.ID, Time: e.Time, Kind: EventAction, Code: e.Action, Actor: e.Actor, Detail: e.Detail}
}

func (t *tx) appendAuditAt(ctx context.Context, e AuditEntry, sites []eventSite) error {
	if err := t.requireExtensions(ctx); err != nil {
		return err
	}

	_, err := t.exec(ctx, "INSERT INTO go_cyborg_audit_log (uuid, created_at, actor, `action`, subject, detail) VALUES (?, ?, ?, ?, ?, ?)"+
		t.s.d.onConflict("uuid"), e.ID, t.now(), makeStorable(e.Actor), e.Action, e.Subject, []byte(e.Detail))
	if err != nil {
		return err
	}

	if present, err := t.hasVersion(ctx, eventVersion); !present {
		return err
	}

	return t.recordEvent(ctx, newActionRow(e), sites...)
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

// AuditFilter selects audit entries. The zero value selects all.
type AuditFilter struct {
	Host  string // the entries about this host and its current or former devices
	Since time.Time
}

// SearchAuditLog returns the audit entries that match a filter, oldest first. It returns [ErrNoExtensions] without the extension tables.
func (s *Store) SearchAuditLog(ctx context.Context, f AuditFilter) ([]AuditEntry, error) {
	query := selectAuditEntries + " WHERE TRUE"
	var args []any
	if !f.Since.IsZero() {
		query += " AND created_at >= ?"
		args = append(args, s.d.time(f.Since))
	}

	if f.Host != "" {
		hasEvents, err := s.hasVersion(ctx, eventVersion)
		if err != nil {
			return nil, err
		}

		subject := s.d.uncollated("subject")
		isOnHost := "subject = ? OR " + subject + " IN (SELECT " + s.d.uncollated("d.uuid") + " FROM devices d WHERE d.hostname = ?)"
		args = append(args, f.Host, f.Host)

		if hasEvents {
			isOnHost += " OR " + s.d.uncollated("uuid") + " IN (SELECT " + s.d.uncollated("e.uuid") + " FROM go_cyborg_events e WHERE e.hostname = ?)" +
				" OR " + subject + " IN (SELECT " + s.d.uncollated("e.device_uuid") + " FROM go_cyborg_events e WHERE e.hostname = ? AND e.device_uuid <> '')"
			args = append(args, f.Host, f.Host)
		}

		query += " AND (" + isOnHost + ")"
	}

	entries, err := queryExtension[AuditEntry](ctx, s, "AuditLog", query+" ORDER BY id", args...)
	return append([]AuditEntry{}, entries...), err
}

// AuditDeployable stores an entry whose subject is the device of a deployable. It does nothing without the extension tables.
func (s *Store) AuditDeployable(ctx context.Context, deployable int64, e AuditEntry) error {
	return s.write(ctx, "AuditDeployable", func(t *tx) error {
		_, err := t.selectOne(ctx, &e.Subject, "SELECT d.uuid FROM devices d JOIN deployables p ON p.device_id = d.id WHERE p.id = ?", deployable)
		if err != nil {
			return err
		}
		return t.appendOptionalAudit(ctx, e)
	})
}
