package store

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/nvme"
)

// twin is another host's device row for a drive with the same vendor, model and serial number.
type twin struct {
	ID    int64   `db:"id"`
	UUID  string  `db:"uuid"`
	Host  string  `db:"hostname"`
	Board *string `db:"vendor_board_info"`
}

// findTwins returns the twins of a device that are in the given state, or in any if it is "". Twins appear when a drive is moved or its host is
// renamed. Two drives that are both declared distinct are not twins.
func (t *tx) findTwins(ctx context.Context, device int64, state nvme.State) ([]twin, error) {
	var d struct {
		Host   string  `db:"hostname"`
		Vendor string  `db:"vendor"`
		Model  string  `db:"model"`
		Board  *string `db:"vendor_board_info"`
	}
	if _, err := t.selectOne(ctx, &d, "SELECT hostname, vendor, model, vendor_board_info FROM devices WHERE id = ?", device); err != nil {
		return nil, err
	}
	own := parseBoard(d.Board)
	serial := own.Serial
	if serial == "" {
		return nil, nil
	}
	inState, args := "", []any{d.Host, arq.DeviceTypeNVMe, d.Vendor, d.Model, serialPattern(serial)}
	if state != "" {
		inState, args = " AND device_state = ?", append(args, string(state))
	}
	var all []twin
	if err := t.selectAll(ctx, &all, "SELECT id, uuid, hostname, vendor_board_info FROM devices WHERE hostname <> ? AND `type` = ? AND vendor = ? AND model = ?"+
		" AND vendor_board_info LIKE ?"+inState+" ORDER BY id", args...); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(all, func(other twin) bool {
		board := parseBoard(other.Board)
		return board.Serial != serial || (board.Distinct && own.Distinct)
	}), nil
}

// serialPattern returns a LIKE pattern for strings that contain the serial number. Characters other than letters and digits
// become wildcards, because JSON may escape them and LIKE may interpret them. The pattern can therefore match too much.
func serialPattern(serial string) string {
	return "%" + strings.Map(func(r rune) rune {
		isAlphanumeric := ('0' <= r && r <= '9') || ('A' <= r && r <= 'Z') || ('a' <= r && r <= 'z')
		if !isAlphanumeric {
			return '%'
		}
		return r
	}, serial) + "%"
}

// checkNoAllocatedTwin refuses a drive that is allocated on another host. It locks the twins that await an erase, so
// that the drive cannot be restored through one row while it is erased through another.
func (t *tx) checkNoAllocatedTwin(ctx context.Context, d lockedDrive) error {
	pending, err := t.findTwins(ctx, d.ID, nvme.PendingCleaning)
	if err != nil {
		return err
	}
	for _, other := range pending {
		if err := t.lockRows(ctx, "devices", "id = ?", other.ID); err != nil {
			return err
		}
	}
	obstacle, err := t.describeHeldTwin(ctx, d.ID)
	if err != nil || obstacle == "" {
		return err
	}
	return d.refuse(obstacle)
}

// describeHeldTwin names a twin that is allocated, with the remedy. It returns "" if there is none.
func (t *tx) describeHeldTwin(ctx context.Context, device int64) (string, error) {
	held, err := t.findTwins(ctx, device, nvme.Allocated)
	if err != nil || len(held) == 0 {
		return "", err
	}
	return fmt.Sprintf("a guest has device %s of host %s, which has the same vendor, model and serial number; wait until that request is deleted,"+
		` or, if it is another drive, add "duplicate_serials": true to [nvme] device_spec on both hosts`,
		held[0].UUID, held[0].Host), nil
}

// markTwinsDirty is called for a newly bound drive. If other hosts list the same drive as available, it marks their
// rows dirty, so that the drive is erased before reuse.
func (t *tx) markTwinsDirty(ctx context.Context, device int64) error {
	free, err := t.findTwins(ctx, device, nvme.Available)
	if err != nil {
		return err
	}
	for _, other := range free {
		t.s.log.WarnContext(ctx, "bound nvme drive is also listed as available on another host; marked dirty there", "device", other.UUID, "host", other.Host)
		if err := t.markPendingCleanup(ctx, other.ID); err != nil {
			return err
		}
	}
	return nil
}

// countTwinErases records an erase of d in other hosts' rows for the same drive. This prevents restoring the erased
// drive to a former instance through those rows.
func (t *tx) countTwinErases(ctx context.Context, d lockedDrive) error {
	pending, err := t.findTwins(ctx, d.ID, nvme.PendingCleaning)
	if err != nil {
		return err
	}
	for _, other := range pending {
		if err := t.countErase(ctx, other.UUID, 1); err != nil {
			return err
		}
	}
	return nil
}

// SerialOf returns the serial number in the vendor_board_info of an NVMe device, or "" if there is none.
func SerialOf(board *string) string { return parseBoard(board).Serial }

// driveBoard is the vendor_board_info of an NVMe device.
type driveBoard struct {
	Serial   string `json:"serial"`
	Distinct bool   `json:"distinct"` // an operator has declared that other drives have the same serial number
}

func parseBoard(board *string) (b driveBoard) {
	_ = json.Unmarshal([]byte(value(board)), &b) // invalid JSON has no serial number
	return b
}
