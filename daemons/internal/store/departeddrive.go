package store

import "context"

// FindDepartedSerial returns the serial number that a bind's device had when it was next removed or given another drive. It
// returns "" if the history of cards has no such event.
func (s *Store) FindDepartedSerial(ctx context.Context, b BindRecord) (serial string, err error) {
	err = s.readWithoutTx(ctx, "FindDepartedSerial", func(t *tx) error {
		if present, err := t.hasVersion(ctx, eventVersion); !present {
			return err
		}
		rows, err := t.readEvents(ctx, " WHERE device_uuid = ? AND last_bind >= ? AND kind IN (?, ?) ORDER BY created_at, id LIMIT 1",
			b.DeviceUUID, b.ID, string(EventRemoved), string(EventReplaced))
		if len(rows) > 0 {
			serial = rows[0].label.DriveSerial
		}
		return err
	})
	return serial, err
}
