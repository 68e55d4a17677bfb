package store

import (
	"context"
	"time"

	"github.com/go-cyborg/cyborg/reconcile"
)

// Drive is an NVMe device with its current holder.
type Drive struct {
	UUID, Host string
	// Path is the control path, a PCI address as JSON; empty if there is none.
	Path  string
	State reconcile.DeviceState
	// Since is the time when the holder got the drive. If there is no holder, it is the time of the row's last change.
	Since time.Time
	// Request and Instance are the UUIDs of the ARQ that holds the drive and of its instance.
	Request, Instance string
	// Attempt identifies the erase in progress. Running is true while its lease has not expired.
	Attempt string
	Running bool
	// WaitReason explains why the conductor is delaying the erase. If it is set, Instance names the instance that
	// blocks the erase.
	WaitReason string
}

// driveHolder is an ARQ or an erase attempt that holds a handle of a device.
type driveHolder struct {
	Device   int64      `db:"device_id"`
	Name     string     `db:"name"`
	Instance *string    `db:"instance_uuid"`
	Expired  bool       `db:"expired"`
	Created  *time.Time `db:"created_at"`
	Updated  *time.Time `db:"updated_at"`
}

// DriveList lists the devices that need cleanup, whatever their state, by host and address.
func (s *Store) DriveList(ctx context.Context) (out []Drive, err error) {
	err = s.read(ctx, "DriveList", func(t *tx) error {
		var rows []struct {
			ID      int64      `db:"id"`
			UUID    string     `db:"uuid"`
			Host    string     `db:"hostname"`
			State   *string    `db:"device_state"`
			Path    *string    `db:"path"`
			Created *time.Time `db:"created_at"`
			Updated *time.Time `db:"updated_at"`
		}
		if err := t.selectAll(ctx, &rows, "SELECT d.id, d.uuid, d.hostname, d.device_state, d.created_at, d.updated_at,"+
			" (SELECT MIN(c.cpid_info) FROM controlpath_ids c WHERE c.device_id = d.id) AS path"+
			" FROM devices d WHERE "+needsCleanup+" ORDER BY d.hostname, path, d.id"); err != nil {
			return err
		}
		out = make([]Drive, len(rows))
		at := make(map[int64]*Drive, len(rows))
		for i, r := range rows {
			out[i] = Drive{UUID: r.UUID, Host: r.Host, Path: value(r.Path), State: reconcile.DeviceState(value(r.State)), Since: lastChange(r.Created, r.Updated)}
			at[r.ID] = &out[i]
		}
		if err := t.addWaitReasons(ctx, out); err != nil {
			return err
		}
		return t.addDriveHolders(ctx, at)
	})
	return out, err
}

func (t *tx) addDriveHolders(ctx context.Context, at map[int64]*Drive) error {
	const ofDrives = " JOIN deployables p ON p.id = h.deployable_id JOIN devices d ON d.id = p.device_id WHERE " + needsCleanup
	var attempts, requests []driveHolder
	if err := t.selectAll(ctx, &attempts, t.s.d.selectEraseLeases(ofDrives)); err != nil {
		return err
	}
	if err := t.selectAll(ctx, &requests, "SELECT p.device_id, e.uuid AS name, e.instance_uuid, e.created_at, e.updated_at"+
		" FROM extended_accelerator_requests e JOIN attach_handles h ON h.id = e.attach_handle_id"+ofDrives+" ORDER BY e.id"); err != nil {
		return err
	}
	for _, a := range attempts {
		if d := at[a.Device]; d != nil {
			d.Attempt, d.Running, d.Since = a.Name, !a.Expired, lastChange(a.Created, nil)
		}
	}
	for _, r := range requests {
		if d := at[r.Device]; d != nil {
			d.Request, d.Instance, d.Since = r.Name, value(r.Instance), lastChange(r.Created, r.Updated)
		}
	}
	return nil
}

// lastChange returns the time of a row's last change.
func lastChange(created, updated *time.Time) time.Time {
	if updated != nil {
		return utc(updated)
	}
	return utc(created)
}
