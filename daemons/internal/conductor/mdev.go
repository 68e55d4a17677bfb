package conductor

import (
	"context"
	"errors"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/teardown"
)

// makeMdev is the step that makes a mediated device. One that is there already belongs to nobody, since the handle is
// this step's: a Python service left it behind, or an operator said of a step that it had ended.
func (m *Manager) makeMdev(ctx context.Context, r arq.Request) (work, error) {
	args, err := teardown.MdevArgs(*r.Handle)
	if err != nil {
		return nil, err
	}
	ask := func(ctx context.Context) error { return m.cfg.Store.AskHost(ctx, store.Attempt(r)) }
	create := func(ctx context.Context) error {
		return answer(r.Hostname, m.cfg.Agents.CreateVGPUMdev(ctx, r.Hostname, args))
	}
	return func(ctx context.Context) (string, error) {
		err := create(ctx)
		if !errors.Is(err, cyborgrpc.ErrMdevExists) {
			return "", err
		}
		m.log.Warn("mediated device was left behind and is made anew", "handle", r.Handle.UUID, "host", r.Hostname)
		if err := ask(ctx); err != nil {
			return "", err
		}
		if err := answer(r.Hostname, m.cfg.Agents.RemoveVGPUMdev(ctx, r.Hostname, args)); err != nil {
			return "", err
		}
		return "", create(ctx)
	}, ask(ctx)
}
