package nvmedriver

import (
	"context"
	"errors"
	"fmt"

	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/nvme/pool"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
)

// conductorLedger implements [pool.Ledger] and [pool.Archive] by calling the conductor.
type conductorLedger struct {
	cleanups cyborg.DeviceCleanups
	records  cyborg.DriveRecords
}

var _ pool.Archive = conductorLedger{}

// State returns a device's current state. To work with every conductor version, it asks to postpone a nonexistent
// attempt, which changes nothing. That call succeeds if the device is pending; otherwise the error contains the state.
func (l conductorLedger) State(ctx context.Context, device string) (nvme.State, error) {
	err := l.Postpone(ctx, device, "state-query")
	if refused, ok := errors.AsType[*pool.RefusedError](err); ok {
		return refused.State, nil
	}
	return nvme.PendingCleaning, err
}

func (l conductorLedger) Begin(ctx context.Context, device, attempt string) error {
	return ledgerError(l.cleanups.Begin(ctx, device, attempt))
}

func (l conductorLedger) Finish(ctx context.Context, device, attempt string, outcome nvme.State, reason string) error {
	return ledgerError(l.cleanups.Finish(ctx, device, attempt, cyborg.DeviceState(outcome), reason))
}

func (l conductorLedger) Postpone(ctx context.Context, device, attempt string) error {
	return ledgerError(l.cleanups.Release(ctx, device, attempt))
}

func (l conductorLedger) MarkDirty(ctx context.Context, device, reason string) error {
	return ledgerError(l.cleanups.Doubt(ctx, device, reason))
}

func (l conductorLedger) SaveState(ctx context.Context, device, state string) error {
	return ledgerError(l.records.SaveState(ctx, device, state))
}

func (l conductorLedger) Withdraw(ctx context.Context, device, reason, state string) error {
	return ledgerError(l.records.Withdraw(ctx, device, reason, state))
}

func (l conductorLedger) AddRecord(ctx context.Context, device, line string) error {
	return ledgerError(l.records.Add(ctx, device, line))
}

// ledgerError converts an error from the conductor to the error that package pool expects.
func ledgerError(err error) error {
	switch refused, isRefused := errors.AsType[*cyborg.CleanupError](err); {
	case err == nil:
		return nil
	case isRefused:
		return &pool.RefusedError{Device: refused.UUID, State: nvme.State(refused.State), Reason: refused.Reason}
	case cyborg.IsDriveRecordsUnsupported(err):
		return fmt.Errorf("%w: %w", errors.ErrUnsupported, err)
	}
	return fmt.Errorf("call the conductor: %w", err)
}
