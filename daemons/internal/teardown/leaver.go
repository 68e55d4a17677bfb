package teardown

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
)

// Store is the part of the database that lets requests go and keeps what they owe.
type Store interface {
	Release(ctx context.Context, uuid string, how arq.Leave) (arq.Released, error)
	// DeleteUnbound refuses a request that an instance has by now.
	DeleteUnbound(ctx context.Context, uuid string) (arq.Released, error)
	// Steps lists every step that has an attach handle.
	Steps(ctx context.Context) ([]store.Step, error)
	// TakeStep gives an expired step to another attempt; of several that try one succeeds.
	TakeStep(ctx context.Context, attempt, by string) (taken bool, err error)
	EndStep(ctx context.Context, attempt, bitstream string) error
}

// Leaver ends requests. It is safe for concurrent use.
type Leaver struct {
	Store  Store
	Agents Agents
	Log    *slog.Logger // nil discards
}

func (l *Leaver) log() *slog.Logger {
	if l.Log == nil {
		return slog.New(slog.DiscardHandler)
	}
	return l.Log
}

// askWithin is how long a host may take to answer when something is taken back.
const askWithin = 10 * time.Second

// Delete deletes requests in their order and asks their hosts for what is owed, all at once. The first error of the
// database ends it. One that is gone already, and what a host does not do at once, is no error.
func (l *Leaver) Delete(ctx context.Context, requests ...arq.Request) error {
	return l.delete(ctx, requests, func(id string) (arq.Released, error) { return l.Store.Release(ctx, id, arq.LeaveDelete) })
}

// DeleteUnbound is Delete for a caller who may not touch the requests of instances: one that was bound since it was
// read ends it with an error.
func (l *Leaver) DeleteUnbound(ctx context.Context, requests ...arq.Request) error {
	return l.delete(ctx, requests, func(id string) (arq.Released, error) { return l.Store.DeleteUnbound(ctx, id) })
}

func (l *Leaver) delete(ctx context.Context, requests []arq.Request, release func(id string) (arq.Released, error)) error {
	var hosts sync.WaitGroup
	defer hosts.Wait()
	for _, r := range requests {
		out, err := release(r.UUID)
		var gone *arq.NotFoundError
		switch {
		case errors.As(err, &gone):
		case err != nil:
			return err
		default:
			hosts.Go(func() { l.NotifyHosts(ctx, out) })
		}
	}
	return nil
}

// NotifyHosts starts the pending host operations of deleted ARQs. Failures are logged and retried later.
func (l *Leaver) NotifyHosts(ctx context.Context, deleted ...arq.Released) {
	for _, out := range deleted {
		switch out.Settlement {
		case arq.SettleRemove:
			l.remove(context.WithoutCancel(ctx), out.Before)
		case arq.SettleClean:
			l.Clean(ctx, out.Before.Hostname, out.Before.Device)
		case arq.SettleFree, arq.SettleNothing:
		}
	}
}

// remove removes the mediated device of a request that is gone.
func (l *Leaver) remove(ctx context.Context, gone arq.Request) {
	err := Ask(ctx, l.RemoveMdev, gone.Hostname, *gone.Handle)
	if err == nil {
		err = l.Store.EndStep(ctx, store.Attempt(gone), "")
	}
	if err != nil {
		l.log().WarnContext(ctx, "the mediated device of a deleted request is not removed yet; its attach handle stays in use until it is",
			"arq", gone.UUID, "host", gone.Hostname, "handle", gone.Handle.UUID, "error", err)
	}
}

// Undo takes back what a host has made for an attach handle.
type Undo func(ctx context.Context, host string, h arq.Handle) error

// Ask has a host take something back; it has 10 s to answer.
func Ask(ctx context.Context, undo Undo, host string, h arq.Handle) error {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	return undo(ctx, host, h)
}

// TakeBack settles a step that nobody carries out any more, unless another process does.
func (l *Leaver) TakeBack(ctx context.Context, s store.Step, undo Undo) error {
	by := uuid.NewString()
	taken, err := l.Store.TakeStep(ctx, s.Attempt, by)
	if err != nil || !taken {
		return err
	}
	if s.Asked && s.Handle.ID != 0 {
		if err := Ask(ctx, undo, s.Host, s.Handle); err != nil {
			return err
		}
	}
	return l.Store.EndStep(ctx, by, "")
}

// every is how often Run looks for what is owed.
const every = time.Minute

// Run repeats until ctx ends what deleted requests owe and no host has done yet.
func (l *Leaver) Run(ctx context.Context) error {
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	for {
		if err := l.Sweep(ctx); err != nil && ctx.Err() == nil {
			l.log().Warn("what deleted requests owe on their hosts is not done yet", "error", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}

// Sweep asks the hosts once more for what deleted requests owe.
func (l *Leaver) Sweep(ctx context.Context) error {
	steps, err := l.Store.Steps(ctx)
	if err != nil {
		return err
	}
	var (
		hosts    sync.WaitGroup // one that is gone does not hold up the others
		mu       sync.Mutex
		problems []error
	)
	for _, s := range steps {
		if s.Running || s.Kind != arq.StepRemove {
			continue
		}
		hosts.Go(func() {
			err := l.TakeBack(ctx, s, l.RemoveMdev)
			mu.Lock()
			defer mu.Unlock()
			problems = append(problems, err)
		})
	}
	hosts.Wait()
	return errors.Join(problems...)
}
