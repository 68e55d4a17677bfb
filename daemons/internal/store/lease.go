package store

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// A drive holder is the last [Assignment] of an NVMe drive in a database without the extension tables. The erase gate
// cannot work without it, so it is a row of quota_usages:
//
//	resource       holderResource
//	project_id     UUID of the device
//	user_id        holderFormat: instance, ARQ, attach handle, provider, profile id, group, set size
//	in_use         erase count
//	reserved       0, so that the row joins no attach handle
//	until_refresh  id of the device
const (
	holderResource = "cyborg-holder"
	holderFormat   = "%q %q %q %q %d %d %d"
)

func (t *tx) saveHolder(ctx context.Context, a Assignment) error {
	if err := t.deleteHolder(ctx, a.DeviceUUID); err != nil {
		return err
	}
	fields := fmt.Sprintf(holderFormat, a.InstanceUUID, a.ARQUUID, a.HandleUUID, a.ProviderUUID, a.ProfileID, a.GroupID, a.SetSize)
	_, err := t.exec(ctx, "INSERT INTO quota_usages (resource, project_id, user_id, in_use, reserved, until_refresh, created_at)"+
		" VALUES (?, ?, ?, 0, 0, (SELECT MAX(id) FROM devices WHERE uuid = ?), ?)", holderResource, a.DeviceUUID, fields, a.DeviceUUID, t.now())
	return err
}

func (t *tx) setHolderErases(ctx context.Context, a Assignment) error {
	_, err := t.exec(ctx, "UPDATE quota_usages SET in_use = ? WHERE project_id = ? AND resource = ?", a.Erases, a.DeviceUUID, holderResource)
	return err
}

func (t *tx) deleteHolder(ctx context.Context, deviceUUID string) error {
	_, err := t.exec(ctx, "DELETE FROM quota_usages WHERE project_id = ? AND resource = ?", deviceUUID, holderResource)
	return err
}

func (t *tx) readDeviceHolder(ctx context.Context, deviceUUID string) (a Assignment, found bool, err error) {
	holders, err := t.readHolders(ctx, " AND u.project_id = ?", deviceUUID)
	if err != nil || len(holders) == 0 {
		return Assignment{}, false, err
	}
	return holders[len(holders)-1], true, nil
}

func (t *tx) readInstanceHolders(ctx context.Context, instances []string) ([]Assignment, error) {
	pattern := "%"
	if len(instances) == 1 && !strings.ContainsAny(instances[0], `"\`) {
		pattern = `"` + instances[0] + `"%`
	}
	holders, err := t.readHolders(ctx, " AND u.user_id LIKE ?", pattern)
	sorted := slices.Sorted(slices.Values(instances))
	return slices.DeleteFunc(holders, func(a Assignment) bool {
		_, isWanted := slices.BinarySearch(sorted, a.InstanceUUID)
		return !isWanted
	}), err
}

// readHolders returns drive holders, oldest first, as assignments with ID 0. The condition is empty or starts with AND.
func (t *tx) readHolders(ctx context.Context, condition string, args ...any) ([]Assignment, error) {
	var rows []struct {
		Assignment
		Fields string `db:"user_id"`
	}
	if err := t.all(ctx, &rows, "SELECT u.project_id AS device_uuid, u.user_id, u.in_use AS erases, COALESCE(d.hostname, '') AS hostname"+
		" FROM quota_usages u LEFT JOIN devices d ON d.id = u.until_refresh WHERE u.resource = '"+holderResource+"'"+condition+" ORDER BY u.id",
		args...); err != nil {
		return nil, err
	}
	holders := make([]Assignment, len(rows))
	for i, row := range rows {
		a := row.Assignment
		if _, err := fmt.Sscanf(row.Fields, holderFormat,
			&a.InstanceUUID, &a.ARQUUID, &a.HandleUUID, &a.ProviderUUID, &a.ProfileID, &a.GroupID, &a.SetSize); err != nil {
			return nil, fmt.Errorf("parse the holder of device %s in quota_usages: %w", a.DeviceUUID, err)
		}
		holders[i] = a
	}
	return holders, nil
}
