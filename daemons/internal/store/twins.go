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

// twin is a device that another host has stored of the same drive, or of one that says the same of itself.
type twin struct {
	ID    int64   `db:"id"`
	UUID  string  `db:"uuid"`
	Host  string  `db:"hostname"`
	Board *string `db:"vendor_board_info"`
}

// twins are the devices of other hosts in a state that are the drive of a device: it was moved, or its host has another name. A
// drive is known by its vendor, model and serial number.
func (t *tx) twins(ctx context.Context, device int64, state nvme.State) ([]twin, error) {
	var d struct {
		Host   string  `db:"hostname"`
		Vendor string  `db:"vendor"`
		Model  string  `db:"model"`
		Board  *string `db:"vendor_board_info"`
	}
	if _, err := t.one(ctx, &d, "SELECT hostname, vendor, model, vendor_board_info FROM devices WHERE id = ?", device); err != nil {
		return nil, err
	}
	serial := SerialOf(d.Board)
	if serial == "" {
		return nil, nil
	}
	var all []twin
	if err := t.all(ctx, &all, "SELECT id, uuid, hostname, vendor_board_info FROM devices WHERE hostname <> ? AND `type` = ? AND vendor = ? AND model = ?"+
		" AND device_state = ? AND vendor_board_info LIKE ? ORDER BY id", d.Host, arq.DeviceTypeNVMe, d.Vendor, d.Model, string(state), like(serial)); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(all, func(other twin) bool { return SerialOf(other.Board) != serial }), nil
}

// like is a pattern for texts that have a serial number somewhere. All but letters and digits become wildcards, because JSON may
// write them in another way and LIKE may take them for wildcards itself; so it also fits some other texts.
func like(serial string) string {
	return "%" + strings.Map(func(r rune) rune {
		if r < '0' || r > '9' && r < 'A' || r > 'Z' && r < 'a' || r > 'z' {
			return '%'
		}
		return r
	}, serial) + "%"
}

// untwin makes sure that no guest has the drive of a device on another host.
func (t *tx) untwin(ctx context.Context, d cleaned) error {
	with, err := t.twins(ctx, d.ID, nvme.Allocated)
	if err != nil || len(with) == 0 {
		return err
	}
	return d.refuse(fmt.Sprintf("a guest has device %s of host %s, which is this drive or says the same of itself: wait until that request is deleted",
		with[0].UUID, with[0].Host))
}

// oweTwins has the drive of a device, which gets a guest now, erased before anybody gets it on another host.
func (t *tx) oweTwins(ctx context.Context, device int64) error {
	free, err := t.twins(ctx, device, nvme.Available)
	if err != nil {
		return err
	}
	for _, other := range free {
		t.s.log.WarnContext(ctx, "an nvme drive gets a guest and is stored as free on another host, where it is erased first", "device", other.UUID, "host", other.Host)
		if err := t.oweCleanup(ctx, other.ID); err != nil {
			return err
		}
	}
	return nil
}

// countTwinErases records that an erase of d also destroys the data of its twins, so that they cannot be restored.
func (t *tx) countTwinErases(ctx context.Context, d cleaned) error {
	pending, err := t.twins(ctx, d.ID, nvme.PendingCleaning)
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

// SerialOf is the serial number in the vendor_board_info of an NVMe device, "" for none.
func SerialOf(board *string) string {
	var b struct {
		Serial string `json:"serial"`
	}
	_ = json.Unmarshal([]byte(value(board)), &b) // another text has none
	return b.Serial
}
