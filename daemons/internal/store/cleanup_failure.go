package store

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/hardware"
	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
)

// redateAfter limits how often a card that waits for a guest gets a new time, because each change causes a full report.
const redateAfter = 10 * time.Minute

// maxFailureLength limits the stored error of a cleanup, in bytes.
const maxFailureLength = 10_000

// saveCleanupFailure stores the error of a locked device's cleanup, or clears it if failure is "". The error takes the
// place of the reason for a wait, which a device in state error cannot have.
func (t *tx) saveCleanupFailure(ctx context.Context, d cleanupDevice, failure string) error {
	if extended, err := t.hasExtensions(ctx); !extended {
		return err
	}

	isAllowed, err := t.isEraseAllowed(ctx, d.UUID)
	if err != nil {
		return err
	}

	return t.saveEraseWait(ctx, d.UUID, "", makeStorable(failure), isAllowed)
}

// SaveCleanupWait stores the reason why an agent cannot begin a cleanup. An interrupted cleanup whose lease has expired
// becomes pending first, because only a pending one can wait.
func (s *Store) SaveCleanupWait(ctx context.Context, _ string, wait hardware.CleanupWait) error {
	if err := s.ExpireCleanup(ctx, wait.Device); err != nil {
		return err
	}

	if err := s.redateIfInUse(ctx, wait); err != nil {
		return err
	}

	if wait.IsRefusal {
		var hasReason bool
		err := s.readWithoutTx(ctx, "SaveCleanupWait", func(t *tx) (err error) {
			if err := t.requireExtensions(ctx); err != nil {
				return err
			}

			hasReason, err = t.selectOne(ctx, new(int), "SELECT 1 FROM go_cyborg_erase_waits WHERE device_uuid = ? AND reason <> ''", wait.Device)
			return err
		})
		if err != nil || hasReason {
			return err
		}
	}

	return s.SetEraseWait(ctx, wait.Device, "", makeStorable(wait.Reason))
}

// redateIfInUse keeps a pending card from becoming overdue while a guest has it or a conflicting function, which can last for
// months. The card's hour thus starts when the guest leaves or the agent falls silent, and covers a hard reboot.
func (s *Store) redateIfInUse(ctx context.Context, wait hardware.CleanupWait) error {
	return s.withCleanupDevice(ctx, "SaveCleanupWait", wait.Device, "", func(t *tx, d cleanupDevice) error {
		limit := s.d.time(s.now().Add(-redateAfter))
		isOld, err := t.selectOne(ctx, new(int), "SELECT 1 FROM devices WHERE id = ? AND COALESCE(updated_at, created_at) < ?", d.ID, limit)
		if !isOld || d.State != nvme.PendingCleaning {
			return err
		}

		if !wait.HasGuest {
			err = t.checkNoHeldRelative(ctx, d)
			if _, hasHeldRelative := errors.AsType[*cyborg.CleanupError](err); !hasHeldRelative {
				return err
			}
		}

		_, err = t.exec(ctx, "UPDATE devices SET updated_at = ? WHERE id = ?", t.now(), d.ID)
		return err
	})
}

// makeStorable shortens an agent's text, and replaces what some databases refuse: NUL, and characters of more than three bytes.
func makeStorable(text string) string {
	text = text[:min(len(text), maxFailureLength)]
	return strings.Map(func(r rune) rune {
		if r == 0 || r > 0xffff {
			return '?'
		}
		return r
	}, text)
}
