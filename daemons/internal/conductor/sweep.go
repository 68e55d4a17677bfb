package conductor

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile"
)

// Sweeps is the part of the store that finds what other processes left half done.
type Sweeps interface {
	StuckBinds(ctx context.Context, before time.Time) ([]arq.Request, error)
	Abandon(ctx context.Context, stuck arq.Request) (arq.Request, error)
	Unnotified(ctx context.Context, since time.Time) ([]arq.Request, error)
	OwedCleanups(ctx context.Context, before time.Time) ([]store.OwedCleanup, error)
	OweCleanup(ctx context.Context, device string) (owed bool, err error)
	// Drives counts the NVMe devices.
	Drives(ctx context.Context) (int, error)
	LeakedHandles(ctx context.Context, before time.Time) ([]store.LeakedHandle, error)
	FreeLeakedHandle(ctx context.Context, handle string, before time.Time) (freed bool, err error)
}

const (
	sweepEvery = time.Minute
	// leakedAfter exceeds the peer's own window, an mdev call of 60 s between its two writes.
	leakedAfter = 600 * time.Second
	// stuckMargin is added to the time-out of a job, for the writes around it and the clocks of two conductors.
	stuckMargin = 30 * time.Second
)

// Run sweeps every minute until ctx ends. Beside the first sweeps, since Nova may be slow, it announces what an earlier
// conductor may not have announced. Several conductors may do so at once.
func (m *Manager) Run(ctx context.Context) error {
	var announcing sync.WaitGroup
	defer announcing.Wait()
	announcing.Go(func() { m.announce(ctx) })
	ticker := time.NewTicker(m.cfg.SweepInterval)
	defer ticker.Stop()
	for {
		if err := m.Sweep(ctx); err != nil && ctx.Err() == nil {
			m.log.Error("sweep failed", "error", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}

// Sweep ends what nobody works on any more: binds whose step was abandoned, the steps themselves, NVMe devices whose
// request a Python service deleted, handles that a Python service leaked. It tells Nova of those binds and of what Nova
// could not be told before, and agents of the drives that they have to erase. The log names drives whose erase is late,
// and bound requests that nothing is allocated for. Every write is guarded, so sweeps of several conductors agree.
func (m *Manager) Sweep(ctx context.Context) error {
	m.sweeping.Lock()
	defer m.sweeping.Unlock()
	return errors.Join(m.sweepBinds(ctx), m.tellAgain(ctx), m.sweepSteps(ctx), m.sweepCleanups(ctx), m.sweepHandles(ctx), m.sweepInstances(ctx))
}

// sweepBinds leaves it to tellAgain to tell Nova. The clock counts for the binds of Python conductors only.
func (m *Manager) sweepBinds(ctx context.Context) error {
	stuck, err := m.cfg.Store.StuckBinds(ctx, m.now().Add(-m.cfg.BindTimeout-stuckMargin))
	if err != nil {
		return err
	}
	var failed error
	for _, r := range stuck {
		_, err := m.cfg.Store.Abandon(ctx, r)
		var moved *arq.BadStateError
		var gone *arq.NotFoundError
		switch {
		case errors.As(err, &moved), errors.As(err, &gone):
			continue // another conductor was here first
		case err != nil:
			failed = errors.Join(failed, fmt.Errorf("end abandoned bind of %s: %w", r.UUID, err))
		default:
			m.log.Warn("bind was abandoned and has failed", "arq", r.UUID, "host", r.Hostname)
		}
		m.untold.add([]arq.Request{r}) // after an error too: the end may be committed and only the answer lost
	}
	return failed
}

func (m *Manager) sweepHandles(ctx context.Context) error {
	before := m.now().Add(-leakedAfter)
	leaked, err := m.cfg.Store.LeakedHandles(ctx, before)
	if err != nil || m.cfg.Providers == nil {
		return err
	}
	var failed error
	for _, h := range leaked {
		used, err := m.cfg.Providers.InUse(ctx, reconcile.ProviderUUID(h.Deployable))
		if err != nil || used {
			failed = errors.Join(failed, err)
			continue
		}
		freed, err := m.cfg.Store.FreeLeakedHandle(ctx, h.UUID, before)
		if freed {
			m.log.Warn("attach handle without a request was freed", "handle", h.UUID, "deployable", h.Deployable, "host", h.Host)
		}
		failed = errors.Join(failed, err)
	}
	return failed
}
