package conductor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/go-cyborg/cyborg/arq"
)

// bind leads one request to Bound, or to BindStarted when programming is owed: that is a job for after the answer. A
// bind that fails is recorded as such before its error is returned.
func (m *Manager) bind(ctx context.Context, current arq.Request, b arq.Bind) (arq.Request, error) {
	if _, err := current.Group.Class(); err != nil {
		return arq.Request{}, err // the peer looks for the class before it touches the row
	}
	program, refused := current.Group.Program()
	b.UUID, b.Program, b.Refused, b.Uncleaned = current.UUID, program, refused != nil, !m.cfg.Agents.SupportsCleaning()
	begun, err := m.cfg.Store.Begin(ctx, b)
	if _, ok := errors.AsType[*arq.UncleanedError](err); ok {
		err = fmt.Errorf("%w: %s", err, agentCap)
	}
	switch {
	case err != nil:
		return begun, err
	case refused != nil:
		return begun, refused
	case begun.State != arq.BindStarted:
		return begun, nil
	}
	m.marks.hold(begun)
	if begun.Step() == arq.StepProgram {
		return begun, nil
	}
	ctx, cancel := context.WithTimeout(ctx, m.cfg.StepTimeout)
	defer cancel()
	return m.carryOut(ctx, begun)
}

// leave unbinds or deletes one request. The mediated device of one that is unbound is removed first: while the agent
// cannot do that, the request stays as it is and the caller repeats. One that is being made is left to its step.
func (m *Manager) leave(ctx context.Context, current arq.Request, how arq.Leave) error {
	defer m.busy.begin(string(how) + " of " + current.UUID)()
	start := time.Now()
	err := m.release(ctx, current, how)
	if err == nil && m.cfg.Moved != nil {
		to := string(arq.Unbound)
		if how == arq.LeaveDelete {
			to = deleted
		}
		m.cfg.Moved(to, time.Since(start))
	}
	return err
}

func (m *Manager) release(ctx context.Context, current arq.Request, how arq.Leave) error {
	if how == arq.LeaveDelete {
		return m.leaver.Delete(ctx, current)
	}
	if h := current.Handle; h != nil && h.Type == arq.HandleMDEV {
		if released, err := m.cfg.Store.ReleaseToStep(ctx, current.UUID, how); err != nil || released {
			return err
		}
		if err := m.leaver.RemoveMdev(ctx, current.Hostname, *h); err != nil {
			return err
		}
	}
	out, err := m.cfg.Store.Release(ctx, current.UUID, how)
	if err == nil && out.Settlement == arq.SettleClean {
		m.leaver.Clean(ctx, out.Before.Hostname, out.Before.Device)
	}
	return err
}

// deleted is what a request whose row is gone counts as.
const deleted = "Deleted"

func deref(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// bindTimeout is how long the jobs of one patch may take by default ([DEFAULT] bind_timeout).
const bindTimeout = 60 * time.Second
