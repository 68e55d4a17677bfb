package store

import (
	"context"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/protection"
)

// ReadNotices returns the protections that were off at a host's last inspection. isInspected is false if the host's last
// report, at reportedAt, came without one.
func (s *Store) ReadNotices(ctx context.Context, host string, reportedAt time.Time) (notices []protection.Notice, isInspected bool, err error) {
	err = s.readWithoutTx(ctx, "ReadNotices", func(t *tx) error {
		if present, err := t.hasVersion(ctx, hardwareVersion); !present {
			return err
		}
		var inspectedAt *time.Time
		var status *string
		return t.scanRows(ctx, []any{&inspectedAt, &status}, func() {
			isInspected = reportedAt.Sub(utc(inspectedAt)) <= inspectionLifetime
			notices = decodeStatus(status).Notices
		}, "SELECT inspected_at, status FROM go_cyborg_hardware WHERE hostname = ?", host)
	})
	return notices, isInspected, err
}
