package store

import (
	"context"
)

// RemoveHalfMade deletes a host's devices that have no control path, and returns their UUIDs. A Python conductor leaves
// such a device behind if it crashes while creating it. No report can match these devices. RemoveHalfMade returns
// [reconcile.ErrHeld] if another row references one of them.
func (s *Store) RemoveHalfMade(ctx context.Context, host string) (removed []string, err error) {
	err = s.write(ctx, "RemoveHalfMade", func(t *tx) error {
		removed = nil
		var rows []struct {
			ID   int64  `db:"id"`
			UUID string `db:"uuid"`
		}
		if err := t.selectAll(ctx, &rows, "SELECT d.id, d.uuid FROM devices d WHERE d.hostname = ? AND NOT EXISTS"+
			" (SELECT 1 FROM controlpath_ids c WHERE c.device_id = d.id) ORDER BY d.id", host); err != nil {
			return err
		}
		for _, r := range rows {
			if err := t.removeHalfMade(ctx, r.ID); err != nil {
				return err
			}
			removed = append(removed, r.UUID)
		}
		return nil
	})
	return removed, toReconcileError(err)
}

func (t *tx) removeHalfMade(ctx context.Context, device int64) error {
	var deployables []int64
	if err := t.selectAll(ctx, &deployables, "SELECT id FROM deployables WHERE device_id = ? ORDER BY id", device); err != nil {
		return err
	}
	for _, id := range deployables { // they have no handles, because a handle needs a control path
		if err := t.deleteDeployable(ctx, id); err != nil {
			return err
		}
	}
	_, err := t.exec(ctx, "DELETE FROM devices WHERE id = ?", device)
	return err
}
