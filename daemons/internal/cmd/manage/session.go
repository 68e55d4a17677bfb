package manage

import (
	"context"
	"errors"
	"log/slog"

	"github.com/go-cyborg/cyborg/daemons/internal/cli"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/deployment"
	"github.com/go-cyborg/cyborg/daemons/internal/fleet"
	"github.com/go-cyborg/cyborg/daemons/internal/messaging"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/keystone"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/store/storeconfig"
	"github.com/go-cyborg/cyborg/reconcile/placement"
)

const exampleUUID = "392b6a46-6f33-5ecb-9304-a77cb8081da7"

// session is one run of a command with its connections.
type session struct {
	*cli.Call
	cfg       *config.Config
	store     *store.Store
	placement *placement.Client // nil before connectPlacement
	openBus   func(*config.Config) (messaging.Bus, error)
	pciIDs    fleet.Catalog
}

// action is the body of a command, or one step of it.
type action func(*session, context.Context) error

// withStore returns a command body that opens the database and runs body.
func (t Tool) withStore(body action) func(context.Context, *cli.Call) error {
	return t.runActions((*session).openStore, body)
}

// withPlacement is like withStore and also creates the Placement client.
func (t Tool) withPlacement(body action) func(context.Context, *cli.Call) error {
	return t.runActions((*session).connectPlacement, (*session).openStore, body)
}

func (t Tool) runActions(actions ...action) func(context.Context, *cli.Call) error {
	return func(ctx context.Context, call *cli.Call) (err error) {
		s := &session{Call: call, openBus: t.OpenBus, pciIDs: t.PCIIDs}
		if s.openBus == nil {
			s.openBus = messaging.OpenBus
		}
		if s.cfg, err = call.LoadConfig(ctx); err != nil {
			return err
		}
		for _, run := range actions {
			if err = run(s, ctx); err != nil {
				break
			}
		}
		if s.store != nil {
			err = errors.Join(err, s.store.Close())
		}
		return err
	}
}

func (s *session) openStore(ctx context.Context) (err error) {
	if missing := deployment.DBSync(s.cfg).Missing; missing != nil { // the default SQLite file would look like an empty cloud
		return missing
	}
	o := store.OptionsOf(s.cfg)
	o.Log = slog.New(slog.DiscardHandler)
	o.Existing, o.Attempts = true, 1 // an interactive command fails fast
	s.store, err = store.Open(ctx, o)
	return storeconfig.Named(s.cfg, err)
}

func (s *session) connectPlacement(context.Context) error {
	switch verdict := deployment.Tool(s.cfg); {
	case verdict.Trial:
		return errors.New("[placement] is missing: in development mode, Placement runs inside the conductor and other programs cannot reach it")
	case verdict.Missing != nil:
		return verdict.Missing
	}
	o := keystone.OptionsOf(s.cfg, "placement")
	credentials, err := keystone.New(o)
	if err != nil {
		return err
	}
	s.placement = placement.New(credentials.Service("placement"), placement.Config{Timeout: o.Timeout})
	return nil
}
