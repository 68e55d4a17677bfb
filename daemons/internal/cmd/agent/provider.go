package agent

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/keystone"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
	"github.com/go-cyborg/cyborg/internal/backoff"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/reconcile/placement"
)

// hostNames are what the host may be called in Placement: [agent] resource_provider_name, then [DEFAULT] host.
func hostNames(cfg *config.Config) []string {
	names := []string{cfg.String("agent", "resource_provider_name"), cfg.String("DEFAULT", "host")}
	return slices.Compact(slices.DeleteFunc(names, func(name string) bool { return name == "" }))
}

// providerNames are the names to report under, the first one first: those that the configuration gives, or what
// Placement says to them.
func providerNames(ctx context.Context, p *service.Process, status func(string)) ([]string, error) {
	l := newLookup(p.Config, p.Logger.Named("cyborg.agent.manager"))
	if l == nil {
		return hostNames(p.Config), nil
	}
	l.status = status
	return l.find(ctx)
}

// lookup finds out at start which name Placement knows, as the agent of Cyborg 17 does.
type lookup struct {
	names   []string
	retries int                                 // [agent] resource_provider_startup_retries
	ask     func(context.Context, string) error // a *[reconcile.NoRootError] when there is no provider of that name
	status  func(string)
	log     *slog.Logger
}

// newLookup makes the lookup with the credentials of [placement]. Nil where there are none, or none that can log in:
// the agent needs no Placement of its own.
func newLookup(cfg *config.Config, log *slog.Logger) *lookup {
	if !cfg.Sets("placement") {
		return nil
	}
	o := keystone.OptionsOf(cfg, "placement")
	session, err := keystone.New(o)
	if err != nil {
		log.Warn("[placement] cannot be used to look for the host's resource provider; the conductor is asked", "error", err)
		return nil
	}
	client := placement.New(session.Service("placement"), placement.Config{Timeout: o.Timeout})
	return &lookup{
		names: hostNames(cfg), retries: int(cfg.Int("agent", "resource_provider_startup_retries")), log: log,
		ask: func(ctx context.Context, name string) error {
			_, err := client.Tree(ctx, name)
			return err
		},
	}
}

// find gives the names to report under, the first one first. That is one name when Placement has a provider of it.
// When it answers to the last try that it has none of any name, the error is a *[agent.NoProviderError]. When it does
// not answer both names are given: the conductor's Placement decides.
func (l *lookup) find(ctx context.Context) ([]string, error) {
	for try := 0; ; try++ {
		name, err := l.once(ctx)
		if err == nil {
			if name != l.names[0] {
				l.log.Warn("placement has no resource provider of the configured name, using [DEFAULT] host", "missing", l.names[0], "host", name)
			}
			l.log.Info("resource provider found", "host", name)
			return []string{name}, nil
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		_, none := errors.AsType[*agent.NoProviderError](err)
		switch {
		case try < l.retries:
		case none:
			return nil, err
		default:
			l.log.Warn("placement does not tell which resource provider is this host's; the conductor is asked", "error", err)
			return l.names, nil
		}
		wait := backoff.Policy{Initial: time.Second, Max: time.Second << 16}.Delay(try)
		l.log.Warn("the host's resource provider is not found, trying again", "in", wait, "try", try+1, "of", l.retries+1, "error", err)
		l.status("looking for the host's resource provider: " + err.Error())
		if err := backoff.Sleep(ctx, wait); err != nil {
			return nil, err
		}
	}
}

// once asks for each name. Only an answer rules a name out: another one must not be taken because Placement was away.
func (l *lookup) once(ctx context.Context) (string, error) {
	var err error
	for _, name := range l.names {
		err = l.ask(ctx, name)
		if err == nil {
			return name, nil
		}
		if _, none := errors.AsType[*reconcile.NoRootError](err); !none {
			return "", err
		}
	}
	return "", &agent.NoProviderError{Names: l.names, Err: err}
}
