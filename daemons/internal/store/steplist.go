package store

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/go-cyborg/cyborg/arq"
)

// Step is a step that has an attach handle.
type Step struct {
	// Attempt names the run of the step that has the mark.
	Attempt string
	Kind    arq.Step
	// Asked says that the host was asked for something.
	Asked bool
	// Running says that the mark has not expired. How a step ended that is not
	// running nobody knows.
	Running bool
	// Since is when the step began or, when it is not running, when it was last
	// known to run.
	Since time.Time
	// Host, Device (its uuid) and Handle are empty when a Python conductor has
	// deleted them, but for the handle's uuid.
	Host, Device string
	Handle       arq.Handle
	Request      string // uuid of a request that has the handle, too; may be empty
}

// Steps lists every step that has an attach handle, the oldest first.
func (s *Store) Steps(ctx context.Context) (out []Step, err error) {
	err = s.read(ctx, "Steps", func(t *tx) error {
		rows, err := t.listLeases(ctx)
		out = make([]Step, len(rows))
		for i, r := range rows {
			out[i] = r.step()
		}
		return err
	})
	return out, err
}

func (r stepRow) step() Step {
	since := r.Began
	if r.Expired {
		since = r.Renewed
	}
	return Step{
		Attempt: r.Attempt, Kind: stepKind(r.Resource), Asked: r.Asked != 0, Running: !r.Expired, Since: utc(since),
		Host: value(r.Host), Device: value(r.Device), Request: value(r.Request),
		Handle: arq.Handle{ID: value(r.HandleID), UUID: r.Handle, Type: arq.HandleType(value(r.Type)), Info: handleInfo(value(r.Info))},
	}
}

func stepKind(resource string) arq.Step { return arq.Step(strings.TrimPrefix(resource, stepPrefix)) }

// StepRunningError says that a step is not released because somebody works on
// it.
type StepRunningError struct {
	Handle string
	Kind   arq.Step
}

// Error implements error.
func (e *StepRunningError) Error() string {
	return fmt.Sprintf("the %s step that has attach handle %s is running", e.Kind, e.Handle)
}

// ReleaseStep takes the mark off an attach handle because an operator says that
// its step has ended. The handle is free then, or stays with the request that
// has it. One that is running is refused unless force is set:
// [*StepRunningError]. None at all is an [*arq.NotFoundError].
func (s *Store) ReleaseStep(ctx context.Context, handle string, force bool) (kind arq.Step, err error) {
	err = s.write(ctx, "ReleaseStep", func(t *tx) error {
		row, found, err := t.lockHandleLease(ctx, handle)
		kind = stepKind(row.Resource)
		switch {
		case err != nil:
			return err
		case !found && t.again: // an attempt whose COMMIT was not answered released it
			return nil
		case !found:
			return &arq.NotFoundError{Resource: "Step", Msg: "with attach handle uuid=" + handle}
		case !row.Expired && !force:
			return &StepRunningError{Handle: handle, Kind: kind}
		}
		if err := t.freeOwnerless(ctx, value(row.HandleID)); err != nil {
			return err
		}
		return t.deleteHandleLease(ctx, handle, kind)
	})
	return kind, err
}
