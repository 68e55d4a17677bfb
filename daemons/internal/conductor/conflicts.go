package conductor

import (
	"context"
	"time"

	"github.com/go-cyborg/cyborg/arq"
)

// conflictWait limits how long a bind waits for conflicting devices to be reserved in Placement.
const conflictWait = 3 * time.Second

const conflictsFailed = "cannot update the reservations of conflicting devices; will retry"

// Conflicts reserves conflicting devices in Placement. A device is in conflict while a related device is in use, for
// example a device in the same IOMMU group.
type Conflicts interface {
	UpdateConflicts(ctx context.Context, host string) error
	// UpdateDeviceConflicts updates these reservations for the host that has the device.
	UpdateDeviceConflicts(ctx context.Context, device string) error
}

// reserveConflicts reserves the devices that conflict with newly bound ones. A failure does not fail the binds, because
// the store refuses conflicting binds anyway.
func (m *Manager) reserveConflicts(ctx context.Context, bound []arq.Request) {
	if m.cfg.Conflicts == nil || len(bound) == 0 {
		return
	}
	devices := map[string]string{} // one device UUID for each host
	for _, r := range bound {
		devices[r.Hostname] = r.Device.UUID
	}
	waiting, done := context.WithTimeout(ctx, conflictWait)
	defer done()
	started := m.jobs.start(ctx, func(ctx context.Context) {
		defer done()
		ctx, cancel := context.WithTimeout(ctx, m.cfg.StepTimeout)
		defer cancel()
		for host, device := range devices {
			if err := m.cfg.Conflicts.UpdateDeviceConflicts(ctx, device); err != nil {
				m.log.WarnContext(ctx, conflictsFailed, "host", host, "error", err)
			}
		}
	})
	if started {
		<-waiting.Done()
	}
}

// updateConflicts runs after every report, because a report may publish a conflicting device or rewrite its inventory.
func (r *reportRun) updateConflicts(ctx context.Context, host string) {
	if r.conflicts == nil {
		return
	}
	if err := r.conflicts.UpdateConflicts(ctx, host); err != nil && ctx.Err() == nil {
		r.log.WarnContext(ctx, conflictsFailed, "host", host, "error", err)
	}
}
