package store

import (
	"context"
	"strings"
)

// maxFailureLength limits the stored error of a cleanup, in bytes.
const maxFailureLength = 10_000

// saveCleanupFailure stores the error of a locked device's cleaner, or clears it if failure is "". The error takes the
// place of the reason for a wait, which a device in state error cannot have. NVMe drives are skipped.
func (t *tx) saveCleanupFailure(ctx context.Context, d lockedDrive, failure string) error {
	if extended, err := t.hasExtensions(ctx); !extended {
		return err
	}
	var one int
	if isCleaned, err := t.selectOne(ctx, &one, "SELECT 1 FROM devices d WHERE d.id = ? AND "+hasCleaner, d.ID); !isCleaned {
		return err
	}
	isAllowed, err := t.isEraseAllowed(ctx, d.UUID)
	if err != nil {
		return err
	}
	failure = failure[:min(len(failure), maxFailureLength)]
	// Some databases refuse NUL, or characters of more than three bytes. The failure must be recorded nevertheless.
	storable := strings.Map(func(r rune) rune {
		if r == 0 || r > 0xffff {
			return '?'
		}
		return r
	}, failure)
	return t.saveEraseWait(ctx, d.UUID, "", storable, isAllowed)
}
