package store

import (
	"context"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
)

var _ cyborg.DriveRecordStore = (*Store)(nil)

func driveStateTable() extensionTable {
	return extensionTable{
		name:    "go_cyborg_drive_states",
		columns: []string{"device_uuid VARCHAR(36) NOT NULL PRIMARY KEY", "updated_at {time} NOT NULL", "state {blob}"},
		feature: "recovery of NVMe fingerprints after the loss of a state directory",
	}
}

// StoredDrives returns the saved state, last owner and newest erase record of each device of a host that needs cleanup.
// Like the other methods of [cyborg.DriveRecordStore], it returns [ErrNoExtensions] without the extension tables.
func (s *Store) StoredDrives(ctx context.Context, host string) (drives []cyborg.StoredDrive, err error) {
	err = s.read(ctx, "StoredDrives", func(t *tx) error {
		if err := t.requireExtensions(ctx); err != nil {
			return err
		}
		var devices []string
		if err := t.selectAll(ctx, &devices, "SELECT d.uuid FROM devices d WHERE d.hostname = ? AND "+needsCleanup+" ORDER BY d.id", host); err != nil {
			return err
		}
		drives = make([]cyborg.StoredDrive, len(devices))
		for i, device := range devices {
			if drives[i], err = t.readStoredDrive(ctx, device); err != nil {
				return err
			}
		}
		return nil
	})
	return drives, err
}

// readStoredDrive reads the stored data of one drive. It avoids joins with Cyborg's tables, whose collation may differ
// from that of the extension tables.
func (t *tx) readStoredDrive(ctx context.Context, device string) (cyborg.StoredDrive, error) {
	var row struct {
		State   []byte  `db:"state"`
		Record  []byte  `db:"record"`
		Consent *string `db:"kind"`
		Token   *string `db:"token"`
	}
	hasConsents, err := t.hasVersion(ctx, consentVersion)
	if err != nil {
		return cyborg.StoredDrive{}, err
	}
	consent, args := "", []any{device, device}
	if hasConsents {
		consent = ", (SELECT kind FROM go_cyborg_consents WHERE device_uuid = ?) AS kind, (SELECT token FROM go_cyborg_consents WHERE device_uuid = ?) AS token"
		args = append(args, device, device)
	}
	_, err = t.selectOne(ctx, &row, "SELECT (SELECT state FROM go_cyborg_drive_states WHERE device_uuid = ?) AS state,"+
		" (SELECT record FROM go_cyborg_erase_records WHERE device_uuid = ? ORDER BY id DESC LIMIT 1) AS record"+consent, args...)
	if err != nil {
		return cyborg.StoredDrive{}, err
	}
	owner, err := t.readOwner(ctx, device)
	return cyborg.StoredDrive{
		Device: device, State: string(row.State), LastRecord: string(row.Record), Consent: value(row.Consent), ConsentToken: value(row.Token),
		Instance: owner.InstanceUUID, Project: owner.ProjectID, ARQ: owner.ARQUUID, Binding: owner.binding(),
	}, err
}

// readOwner returns the current or last bind of a device, and the zero value during a bind. If an older conductor
// has bound the device, the bind record has no ID.
func (t *tx) readOwner(ctx context.Context, device string) (BindRecord, error) {
	var current struct {
		BindRecord
		State arq.State `db:"state"`
	}
	isReferenced, err := t.selectOne(ctx, &current, "SELECT e.uuid AS arq_uuid, COALESCE(e.instance_uuid, '') AS instance_uuid,"+
		" COALESCE(e.project_id, '') AS project_id, e.state FROM devices d JOIN deployables p ON p.device_id = d.id"+
		" JOIN attach_handles h ON h.deployable_id = p.id JOIN extended_accelerator_requests e ON e.attach_handle_id = h.id"+
		" WHERE d.uuid = ? ORDER BY e.id LIMIT 1", device)
	if err != nil || (isReferenced && current.State == arq.BindStarted) {
		return BindRecord{}, err
	}
	last, _, err := t.lastBind(ctx, device)
	if current.State == arq.Bound && (last.ARQUUID != current.ARQUUID || last.InstanceUUID != current.InstanceUUID) {
		return current.BindRecord, err
	}
	return last, err
}

// SaveDriveState replaces the agent's saved state of an NVMe device.
func (s *Store) SaveDriveState(ctx context.Context, device, state string) error {
	return s.withLockedDrive(ctx, "SaveDriveState", device, "", func(t *tx, d lockedDrive) error {
		if err := t.saveDriveState(ctx, device, state); err != nil {
			return err
		}
		return t.ensureDeviceBindRecords(ctx, d)
	})
}

// WithdrawDrive runs [Store.DoubtDevice] and [Store.SaveDriveState] in one transaction.
func (s *Store) WithdrawDrive(ctx context.Context, device, reason, state string) error {
	return s.withLockedDrive(ctx, "WithdrawDrive", device, "", func(t *tx, d lockedDrive) error {
		if err := t.saveDriveState(ctx, device, state); err != nil {
			return err
		}
		return t.markDirty(ctx, d, reason)
	})
}

func (t *tx) saveDriveState(ctx context.Context, device, state string) error {
	if err := t.requireExtensions(ctx); err != nil {
		return err
	}
	_, err := t.exec(ctx, "INSERT INTO go_cyborg_drive_states (device_uuid, updated_at, state) VALUES (?, ?, ?)"+
		t.s.d.onConflict("device_uuid", "updated_at", "state"), device, t.now(), []byte(state))
	return err
}
