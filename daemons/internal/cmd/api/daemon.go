package api

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/internal/api"
	"github.com/go-cyborg/cyborg/daemons/internal/api/admission"
	"github.com/go-cyborg/cyborg/daemons/internal/api/authtoken"
	"github.com/go-cyborg/cyborg/daemons/internal/api/paste"
	"github.com/go-cyborg/cyborg/daemons/internal/api/policyfile"
	"github.com/go-cyborg/cyborg/daemons/internal/cli"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/deployment"
	"github.com/go-cyborg/cyborg/daemons/internal/messaging"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/keystone"
	"github.com/go-cyborg/cyborg/daemons/internal/ownership"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
	"github.com/go-cyborg/cyborg/daemons/internal/store/storeconfig"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/reconcile/placement"
	"github.com/go-cyborg/cyborg/rpc"
	"github.com/go-cyborg/cyborg/rpc/amqp"
)

// Program is the daemon's name.
const Program = "cyborg-api"

// Main runs the daemon and returns its exit code.
func Main(ctx context.Context, v service.Invocation) int {
	v.Program, v.Check, v.Judge, v.Commands = Program, checkConfig, deployment.API, []cli.Command{policyCommand()}
	v.Advise = func(cfg *config.Config, log *slog.Logger) {
		messaging.Advise(cfg, log)
		storeconfig.Advise(cfg, log)
		if settings, err := api.Settings(cfg); err == nil {
			logAPIWarnings(cfg, settings.PolicyFiles, log)
		}
	}
	return service.Main(ctx, v, start)
}

// logAPIWarnings logs the startup warnings about the API's own options.
func logAPIWarnings(cfg *config.Config, policy *policyfile.Loader, log *slog.Logger) {
	policy.Log(log)
	path, warnings := paste.Check(cfg)
	for _, text := range warnings {
		log.Warn("paste configuration: "+text, "file", path)
	}
	if text := cfg.String("api", "public_endpoint"); text != "" && !strings.HasPrefix(text, "http://") && !strings.HasPrefix(text, "https://") {
		log.Warn("[api] public_endpoint is not a URL, so clients cannot follow the links in responses: use https://HOST", "value", text)
	}
}

// checkConfig reports configuration errors that prevent startup. Package deployment checks for missing services.
func checkConfig(cfg *config.Config) error {
	_, settings := api.Settings(cfg)
	problems := []error{messaging.Check(cfg), storeconfig.Check(cfg), settings, checkListener(cfg)}
	if !deployment.API(cfg).Trial {
		problems = append(problems, keystone.OptionsOf(cfg, "placement").CheckFiles())
	}
	if needsTokens(cfg) {
		problems = append(problems, authtoken.OptionsOf(cfg).Keystone.CheckFiles(), authtoken.CheckTokenBinding(cfg))
	}
	return errors.Join(problems...)
}

// needsTokens reports whether callers need a token. No token is needed in development mode, which serves only local
// callers.
func needsTokens(cfg *config.Config) bool {
	return !deployment.API(cfg).Trial && cfg.String("api", "auth_strategy") != "noauth"
}

func start(ctx context.Context, p *service.Process) (_ []service.Part, err error) {
	log := p.Logger.Named("cyborg.api")
	settings, err := api.Settings(p.Config)
	if err != nil {
		return nil, err
	}
	logAPIWarnings(p.Config, settings.PolicyFiles, log)
	if settings.Authenticator, err = newAuthenticator(p, settings.Budget); err != nil {
		return nil, err
	}
	place, err := newPlacement(p.Config)
	if err != nil {
		return nil, err
	}
	db, err := storeconfig.Open(ctx, p.Config, p.Logger.Named("cyborg.db"))
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, db.Close())
		}
	}()
	listener, err := listen(p.Config, settings.Budget) // listen only after the database is up, so that clients fail over instead of hanging
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, listener.Close())
		}
	}()
	remote, err := newRPCClients(p)
	if err != nil {
		return nil, err
	}
	settings.HostGuard = newHostGuard(p.Config, db, place, log)
	parts := Parts{Store: db, Conductor: remote.conductor, Agents: remote.agents, Placement: place, Log: log}
	if client, ok := place.(*placement.Client); ok {
		parts.Conflicts = ownership.New(ownership.Config{Store: db, Placement: client, Logger: log})
		parts.Placement = parts.Conflicts.Publisher()
	}
	Observe(&settings, p.Registry, p.Logger.Named("cyborg.api.access"))
	handler, leaver, err := parts.Handler(settings)
	if err != nil {
		return nil, err
	}
	return []service.Part{
		service.Held("database", func(context.Context) error { return db.Close() }),
		service.Held("message bus", remote.client.Close, remote.bus.Close),
		{Name: "health", Run: newHealth(p, db.Ping, remote.checkBus, settings.Policy.Err).run},
		{Name: "ARQ teardown", Run: leaver.Run},
		{Name: "policy", Run: func(ctx context.Context) error { return settings.PolicyFiles.Watch(ctx, log) }},
		newServerPart(p.Config, listener, handler, log),
	}, nil
}

// rpcClients holds the message bus connection and its RPC clients.
type rpcClients struct {
	bus       *amqp.Transport
	client    *rpc.Client
	conductor *cyborgrpc.ConductorAPI
	agents    *cyborgrpc.AgentAPI
}

// checkBus returns the reason why requests cannot be sent or replies cannot be received, or nil.
func (r rpcClients) checkBus() error { return cmp.Or(r.bus.Impediment(), r.bus.ReplyImpediment()) }

// newRPCClients creates the RPC clients. It succeeds even if the message bus is unreachable.
func newRPCClients(p *service.Process) (r rpcClients, err error) {
	registry, err := cyborg.NewRegistry()
	if err != nil {
		return r, err
	}
	limits, err := messaging.Limits(p.Config)
	if err != nil {
		return r, err
	}
	measured := messaging.NewMetrics(p.Registry, p.Program)
	if r.bus, err = messaging.Open(p.Config, p.Logger.Named("oslo.messaging"), measured); err != nil {
		return r, err
	}
	wire := cyborgrpc.NewWire(registry)
	r.client = messaging.NewClient(p.Config, r.bus, wire, p.Logger.Named("cyborg.conductor.rpcapi"), measured)
	if r.conductor, err = cyborgrpc.NewConductorAPI(r.client, wire, limits); err != nil {
		return r, err
	}
	r.agents, err = cyborgrpc.NewAgentAPI(r.client, limits)
	return r, err
}

func newAuthenticator(p *service.Process, budget *admission.Budget) (api.Authenticator, error) {
	if !needsTokens(p.Config) {
		return api.NoAuth(), nil
	}
	o := authtoken.OptionsOf(p.Config)
	o.Budget, o.Log = budget, p.Logger.Named("cyborg.api.identity")
	return authtoken.New(o)
}

// newPlacement creates the Placement client. It returns nil in development mode, where Placement runs inside the
// conductor.
func newPlacement(cfg *config.Config) (api.Reserver, error) {
	if deployment.API(cfg).Trial {
		return nil, nil
	}
	o := keystone.OptionsOf(cfg, "placement")
	session, err := keystone.New(o)
	if err != nil {
		return nil, err
	}
	return placement.New(session.Service("placement"), placement.Config{Timeout: o.Timeout}), nil
}
