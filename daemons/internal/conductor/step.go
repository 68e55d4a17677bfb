package conductor

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/teardown"
	"github.com/go-cyborg/cyborg/rpc"
)

// step is one kind of what a bind owes outside the database. While it is carried out, and until somebody knows how it
// ended, nobody else gets the attach handle, whatever becomes of the request and of this conductor.
type step struct {
	// prepare does what needs no host, notes in the store that the host is about to be asked, and returns what is to be
	// asked of it; nil when nothing is. Its error ends the step together with the bind.
	prepare func(ctx context.Context, r arq.Request) (do work, err error)
	// undo takes back what do has left on the host, or may have. A step without it stays done, and when nobody knows
	// how it ended an operator has to say.
	undo teardown.Undo
}

// work is what a host is asked for. It returns the image that was loaded, if any, and a *[silentError] when the host
// did not answer.
type work func(ctx context.Context) (bitstream string, err error)

// silentError is the error of a host that was asked for something and has not answered: nobody knows what it does.
type silentError struct {
	host string
	err  error
}

func (e *silentError) Error() string {
	return fmt.Sprintf("host %s has not answered: %v", e.host, e.err)
}

func (e *silentError) Unwrap() error { return e.err }

// answer is the error of a call to an agent, a *[silentError] if it is not the agent's word.
func answer(host string, err error) error {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) || errors.Is(err, rpc.ErrClosed) {
		return &silentError{host, err}
	}
	return err
}

func silent(err error) bool {
	_, is := errors.AsType[*silentError](err)
	return is
}

// ended is how a bind ended.
type ended struct {
	request arq.Request
	err     error
}

// carryOut carries out the step that a started bind owes and records how the bind ended. The end of ctx ends the
// bind, not the step: the host is waited for, since only its answer says that the step has ended. When ctx is
// cancelled, because the conductor stops, the bind stays as it is and the sweep of any conductor ends it.
func (m *Manager) carryOut(ctx context.Context, r arq.Request) (arq.Request, error) {
	do, err := m.steps[r.Step()].prepare(ctx, r)
	if do == nil || err != nil {
		defer m.marks.drop(r)
		if errors.Is(ctx.Err(), context.Canceled) {
			return arq.Request{}, ctx.Err()
		}
		return m.finish(ctx, r, "", err)
	}
	var over atomic.Bool // whoever sets it says how the bind ended
	result := make(chan ended, 1)
	if !m.hosts.start(ctx, func(ctx context.Context) {
		defer m.marks.drop(r)
		ctx, cancel := context.WithTimeout(ctx, m.cfg.AnswerTimeout)
		defer cancel()
		bitstream, err := do(ctx)
		if silent(err) {
			m.log.Warn("a host was asked for something and is not waited for any more: the step keeps its attach handle until it is settled",
				"step", r.Step(), "handle", r.Handle.UUID, "host", r.Hostname, "error", err)
		}
		if over.CompareAndSwap(false, true) {
			q, err := m.finish(ctx, r, bitstream, err)
			result <- ended{q, err}
			return
		}
		m.settle(ctx, r, bitstream, err)
	}) {
		defer m.marks.drop(r)
		return m.finish(ctx, r, "", errClosing)
	}
	select {
	case e := <-result:
		return e.request, e.err
	case <-ctx.Done():
	}
	switch {
	case !over.CompareAndSwap(false, true):
		e := <-result
		return e.request, e.err
	case errors.Is(ctx.Err(), context.Canceled):
		return arq.Request{}, ctx.Err()
	}
	return m.finish(ctx, r, "", &silentError{r.Hostname, ctx.Err()})
}

// finish records how the step of a bind ended, and the bind with it. The handle of one whose host has not answered
// stays with the request until that is unbound.
func (m *Manager) finish(ctx context.Context, r arq.Request, bitstream string, stepErr error) (arq.Request, error) {
	outcome := arq.Outcome{Event: arq.EventStepDone, BitstreamID: bitstream}
	switch {
	case silent(stepErr):
		outcome.Event = arq.EventStepTimedOut
	case stepErr != nil:
		outcome = arq.Outcome{Event: arq.EventStepFailed}
	}
	finished, err := m.cfg.Store.Finish(context.WithoutCancel(ctx), r, outcome)
	if err != nil {
		m.settle(ctx, r, bitstream, stepErr)
	}
	if stepErr != nil {
		m.log.Error("bind failed", "arq", r.UUID, "host", r.Hostname, "error", stepErr)
		return finished, errors.Join(stepErr, err)
	}
	return finished, err
}

// settle ends a step whose bind ended without it: the request has gone, or its time was over. What was done is taken
// back where it can be. While the host has not answered the mark stays: it expires, and a sweep or an operator
// settles it.
func (m *Manager) settle(ctx context.Context, r arq.Request, bitstream string, stepErr error) {
	ctx = context.WithoutCancel(ctx)
	if silent(stepErr) {
		return
	}
	attempt := store.Attempt(r)
	if undo := m.steps[r.Step()].undo; undo != nil && stepErr == nil {
		err := m.cfg.Store.AskHost(ctx, attempt)
		if err == nil {
			err = teardown.Ask(ctx, undo, r.Hostname, *r.Handle)
		}
		if err != nil {
			m.log.Warn("what a step has made is not removed yet: a sweep does it", "handle", r.Handle.UUID, "host", r.Hostname, "error", err)
			return
		}
	}
	if stepErr != nil {
		bitstream = ""
	}
	if err := m.cfg.Store.EndStep(ctx, attempt, bitstream); err != nil {
		m.marks.end(r, bitstream)
	}
}
