package store

import (
	"context"
	"time"

	"github.com/go-cyborg/cyborg/arq"
)

// StuckBinds returns the requests in BindStarted whose outside step nobody
// carries out any more: its mark has expired. Where there is none, because a
// Python conductor began the bind, it has been BindStarted since before a time.
func (s *Store) StuckBinds(ctx context.Context, before time.Time) ([]arq.Request, error) {
	return s.requestsWhere(ctx, "StuckBinds", "e.state = 'BindStarted' AND (e.updated_at < ? AND NOT "+hasBindLease+" OR "+s.d.hasExpiredBindLease()+")", s.d.time(before))
}

// Abandon ends a bind that [Store.StuckBinds] returned, as BindFailed. If its
// host was never asked the step has ended with it and the handle is free. If it
// was, the mark stays, since nobody knows how the step ended, and the handle
// stays with the request until that is unbound. Of a bind of a Python conductor
// only a mediated device may exist. One that somebody works on again, or that
// has ended, is an [*arq.BadStateError].
func (s *Store) Abandon(ctx context.Context, stuck arq.Request) (arq.Request, error) {
	var q arq.Request
	err := s.write(ctx, "Abandon", func(t *tx) error {
		var err error
		if q, err = t.lockOwner(ctx, stuck.UUID); err != nil {
			return err
		}
		if q.State != arq.BindStarted {
			if t.again && q.State == arq.BindFailed {
				return nil
			}
			return badState(q, arq.EventStepFailed)
		}
		if err := sameStart(q, stuck); err != nil {
			return err
		}
		event, err := t.abandoned(ctx, q)
		if err != nil {
			return err
		}
		return t.finish(ctx, &q, arq.Outcome{Event: event})
	})
	if err != nil {
		return arq.Request{}, err
	}
	return q, nil
}

// abandoned says how the bind of a locked request ends that nobody works on,
// and takes the mark off unless a host was asked.
func (t *tx) abandoned(ctx context.Context, q arq.Request) (arq.Event, error) {
	if q.Handle == nil {
		return arq.EventStepFailed, nil
	}
	lease, leased, err := t.lockBindLease(ctx, q)
	switch {
	case err != nil:
		return "", err
	case leased && !lease.Expired:
		return "", superseded(q)
	case leased && lease.Asked == 0:
		_, err := t.dropStep(ctx, lease.Attempt)
		return arq.EventStepFailed, err
	case leased, q.Handle.Type == arq.HandleMDEV:
		return arq.EventStepTimedOut, nil
	}
	return arq.EventStepFailed, nil
}
