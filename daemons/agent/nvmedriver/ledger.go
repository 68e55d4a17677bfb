package nvmedriver

import (
	"context"
	"errors"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/agent/internal/ledger"
	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/nvme/pool"
)

// driveLedger presents the conductor as the ledger of drives.
type driveLedger struct{ ledger.Conductor }

// Finish implements [pool.Ledger]. It refuses the result for a device that the database has lost. A retry would never end,
// because a drive is not registered again while its job runs.
func (l driveLedger) Finish(ctx context.Context, device, attempt string, outcome nvme.State, reason string) error {
	err := l.Conductor.Finish(ctx, device, attempt, outcome, reason)
	if _, isUnknown := errors.AsType[*arq.NotFoundError](err); isUnknown {
		return &pool.RefusedError{Device: device, Reason: "it is not in the database"}
	}
	return err
}
