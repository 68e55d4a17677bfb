package store

import (
	"context"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/internal/hardware"
)

// maxFailureLength limits the stored error of a cleanup, in bytes.
const maxFailureLength = 10_000

// saveCleanupFailure stores the error of a locked device's cleanup, or clears it if failure is "". The error takes the
// place of the reason for a wait, which a device in state error cannot have.
func (t *tx) saveCleanupFailure(ctx context.Context, d lockedDrive, failure string) error {
	if extended, err := t.hasExtensions(ctx); !extended {
		return err
	}
	isAllowed, err := t.isEraseAllowed(ctx, d.UUID)
	if err != nil {
		return err
	}
	return t.saveEraseWait(ctx, d.UUID, "", makeStorable(failure), isAllowed)
}

// saveCleanupWait stores the reason why an agent cannot begin a cleanup. An interrupted cleanup whose lease has expired
// becomes pending first, because only a pending one can wait.
func (s *Store) saveCleanupWait(ctx context.Context, _ string, wait hardware.CleanupWait) error {
	if err := s.ExpireCleanup(ctx, wait.Device); err != nil {
		return err
	}
	if wait.IsRefusal {
		var hasReason bool
		err := s.readWithoutTx(ctx, "SaveCleanupWait", func(t *tx) (err error) {
			if err = t.requireExtensions(ctx); err == nil {
				hasReason, err = t.selectOne(ctx, new(int), "SELECT 1 FROM go_cyborg_erase_waits WHERE device_uuid = ? AND reason <> ''", wait.Device)
			}
			return err
		})
		if err != nil || hasReason {
			return err
		}
	}
	return s.SetEraseWait(ctx, wait.Device, "", makeStorable(wait.Reason))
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
