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

// StoredDrives returns the saved state, last owner and newest erase record of each NVMe device of a host. Like the other
// methods of [cyborg.DriveRecordStore], it returns [ErrNoExtensions] without the extension tables.
func (s *Store) StoredDrives(ctx context.Context, host string) (drives []cyborg.StoredDrive, err error) {
	err = s.read(ctx, "StoredDrives", func(t *tx) error {
		if err := t.requireExtensions(ctx); err != nil {
			return err
		}
		var devices []string
		if err := t.selectAll(ctx, &devices, "SELECT uuid FROM devices WHERE hostname = ? AND `type` = ? ORDER BY id", host, arq.DeviceTypeNVMe); err != nil {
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
		State  []byte `db:"state"`
		Record []byte `db:"record"`
	}
	_, err := t.selectOne(ctx, &row, "SELECT (SELECT state FROM go_cyborg_drive_states WHERE device_uuid = ?) AS state,"+
		" (SELECT record FROM go_cyborg_erase_records WHERE device_uuid = ? ORDER BY id DESC LIMIT 1) AS record", device, device)
	if err != nil {
		return cyborg.StoredDrive{}, err
	}
	owner, _, err := t.lastAssignment(ctx, device)
	return cyborg.StoredDrive{
		Device: device, State: string(row.State), LastRecord: string(row.Record),
		Instance: owner.InstanceUUID, Project: owner.ProjectID, ARQ: owner.ARQUUID,
	}, err
}

// SaveDriveState replaces the agent's saved state of an NVMe device.
func (s *Store) SaveDriveState(ctx context.Context, device, state string) error {
	return s.withLockedDrive(ctx, "SaveDriveState", device, "", func(t *tx, _ lockedDrive) error { return t.saveDriveState(ctx, device, state) })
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
