package store

import (
	"context"

	"github.com/go-cyborg/cyborg/pci"
)

// IsCleanedInTurn reports whether the devices of a type wait for each other's cleanups on their host. That holds for cleanup
// commands, but not for NVMe drives.
func IsCleanedInTurn(deviceType string) bool { return deviceType == pci.DeviceType }

// BlockedCleanups returns the UUIDs of the devices that have a stored reason why they are not cleaned.
func (s *Store) BlockedCleanups(ctx context.Context) (devices []string, err error) {
	err = s.readWithoutTx(ctx, "BlockedCleanups", func(t *tx) error {
		devices = nil
		if extended, err := t.hasExtensions(ctx); !extended {
			return err
		}
		return t.selectAll(ctx, &devices, "SELECT device_uuid FROM go_cyborg_erase_waits WHERE reason <> ''")
	})
	return devices, err
}
