package store

import (
	"context"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/hardware"
	"github.com/go-cyborg/cyborg/internal/erasepolicy"
	"github.com/go-cyborg/cyborg/nvme"
)

// A pending cleanup is a precaution if nothing but a boot has caused it. The card's attach handles then have an updated_at
// in 1970. Every release overwrites that time when it binds the card or finds another reason to clean it, which ends the
// precaution. Older releases take the card for a used one.

// isPrecaution is the SQL condition that the attach handle h has that time.
const isPrecaution = "COALESCE(h.updated_at < '1971-01-01', FALSE)"

// SaveCleanupCause starts or ends a precaution. A cleanup that is pending for another reason never becomes one.
func (s *Store) SaveCleanupCause(ctx context.Context, _ string, cause hardware.CleanupCause) error {
	return s.withCleanupDevice(ctx, "SaveCleanupCause", cause.Device, "", func(t *tx, d cleanupDevice) error {
		if !cause.IsPrecaution {
			return t.endPrecaution(ctx, d.ID)
		}
		if d.State == nvme.PendingCleaning {
			return nil
		}

		if isUsed, err := t.markDirtyIfUsed(ctx, d.ID); err != nil || isUsed {
			return err
		}

		if err := t.markDirty(ctx, d, erasepolicy.GapBoot.Describe()); err != nil || d.Type == arq.DeviceTypeNVMe {
			return err
		}

		_, err := t.updateHandlesOfDevice(ctx, d.ID, "updated_at = ?", "TRUE", s.d.time(hardware.PrecautionTime()))
		return err
	})
}

// endPrecaution makes the pending cleanup of a device an ordinary one. It changes no other device.
func (t *tx) endPrecaution(ctx context.Context, device int64) error {
	_, err := t.updateHandlesOfDevice(ctx, device, "updated_at = ?", "updated_at = ?", t.now(), t.s.d.time(hardware.PrecautionTime()))
	return err
}

// IsPrecaution reports whether a device awaits a cleanup only because its host has booted.
func (s *Store) IsPrecaution(ctx context.Context, device string) (bool, error) {
	handles, err := queryRow[int](ctx, s, "IsPrecaution", nil, "SELECT COUNT(*) FROM devices d JOIN deployables p ON p.device_id = d.id"+
		" JOIN attach_handles h ON h.deployable_id = p.id WHERE d.uuid = ? AND "+isPrecaution, device)
	return handles > 0, err
}
