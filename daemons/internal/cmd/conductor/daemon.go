package conductor

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/cmd/manage"
	"github.com/go-cyborg/cyborg/daemons/internal/conductor"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/deployment"
	"github.com/go-cyborg/cyborg/daemons/internal/messaging"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
	"github.com/go-cyborg/cyborg/daemons/internal/store/storeconfig"
	"github.com/go-cyborg/cyborg/ovo"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/reconcile/placement"
	"github.com/go-cyborg/cyborg/rpc"
)

// Program is the daemon's name.
const Program = "cyborg-conductor"

// conditionBus is the readiness condition that systemd waits for.
const conditionBus = "message bus"

// Daemon is cyborg-conductor.
type Daemon struct {
	bus func(*config.Config) (messaging.Bus, error) // opens the bus for sub-commands; nil uses the configuration
}

// Main runs the daemon and returns its exit code.
func (d Daemon) Main(ctx context.Context, v service.Invocation) int {
	v.Program, v.Check, v.Judge, v.Commands = Program, checkConfig, deployment.Conductor, manage.Tool{OpenBus: d.bus}.ConductorCommands()
	v.Advise = func(cfg *config.Config, log *slog.Logger) {
		messaging.Advise(cfg, log)
		storeconfig.Advise(cfg, log)
	}
	return service.Main(ctx, v, start)
}

// checkConfig reports configuration errors that prevent startup. Package deployment checks for missing services.
func checkConfig(cfg *config.Config) error {
	return errors.Join(messaging.Check(cfg), storeconfig.Check(cfg), checkClients(cfg))
}

func start(ctx context.Context, p *service.Process) (_ []service.Part, err error) {
	log := p.Logger.Named("cyborg.conductor.manager")
	db, err := storeconfig.Open(ctx, p.Config, p.Logger.Named("cyborg.db"))
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, db.Close())
		}
	}()
	registry, err := cyborg.NewRegistry()
	if err != nil {
		return nil, err
	}
	wire := cyborgrpc.NewWire(registry)
	limits, err := messaging.Limits(p.Config)
	if err != nil {
		return nil, err
	}
	measured := messaging.NewMetrics(p.Registry, p.Program)
	bus, err := messaging.Open(p.Config, p.Logger.Named("oslo.messaging"), measured)
	if err != nil {
		return nil, err
	}
	client := messaging.NewClient(p.Config, bus, wire, p.Logger.Named("cyborg.agent.rpcapi"), measured)
	agents, err := cyborgrpc.NewAgentAPI(client, limits)
	if err != nil {
		return nil, err
	}
	own := newMetrics(p.Registry)
	place, err := newPlacement(p.Config, own.placementConfig())
	if err != nil {
		return nil, err
	}
	hosts := newHostMonitor(p, db, place, client, registry)
	manager, gate, err := newGatedManager(p.Config, db, place, registry, agents, hosts, own, log)
	if err != nil {
		return nil, err
	}
	p.Reports.Add("Work in flight", manager.WriteInFlight)
	server, err := newServer(p, bus, manager, messaging.Service{Wire: wire, Logger: log, Metrics: measured})
	if err != nil {
		return nil, err
	}
	return []service.Part{
		service.Held("database", func(context.Context) error { return db.Close() }),
		service.Held("message bus", client.Close, bus.Close),
		{Name: "health", Run: newHealth(p, db, place.Ping, own).run},
		{Name: "heal", Run: func(ctx context.Context) error { return migrateData(ctx, p.Config, db, log) }},
		{Name: "erase gate", Run: gate.Run},
		{Name: "host monitor", Run: hosts.Run},
		{Name: "sweep", Run: manager.Run},
		{Name: "rpc server", Run: func(ctx context.Context) error {
			return serveThenFinish(ctx, p.Config.Seconds("DEFAULT", "graceful_shutdown_timeout"), log, server.Run, manager.Close)
		}},
	}, nil
}

// newManager creates the conductor. The conductor runs remotable methods itself and never forwards them over RPC.
func newManager(
	cfg *config.Config, db gatedStore, place *placement.Client, registry *ovo.Registry, agents *cyborgrpc.AgentAPI,
	hosts conductor.Hosts, measured *metrics, log *slog.Logger,
) (*conductor.Manager, error) {
	dispatcher, err := cyborg.Local(db).Dispatcher(registry)
	if err != nil {
		return nil, err
	}
	notifier, err := newNotifier(cfg, log)
	if err != nil {
		return nil, err
	}
	images, err := newImages(cfg)
	if err != nil {
		return nil, err
	}
	tracker := newTracker(cfg, db.Store, place, notifier, measured, log)
	return conductor.New(conductor.Config{
		Store: db, Placement: tracker.Publisher(), Providers: place, Notifier: notifier, Images: images, Agents: agents,
		Registry: registry, Dispatcher: dispatcher, Logger: log,
		ReplyBudget: cfg.Seconds("conductor", "report_reply_budget"), PlacementWorkers: int(cfg.Int("conductor", "placement_workers")),
		BindTimeout: cfg.Seconds("DEFAULT", "bind_timeout"), BindWorkers: int(cfg.Int("DEFAULT", "thread_pool_size")),
		StepTimeout: cfg.Seconds("DEFAULT", "rpc_response_timeout"),
		Moved:       func(to string, took time.Duration) { measured.moves.WithLabelValues(to).Observe(took.Seconds()) },
		Instances:   tracker, Conflicts: tracker, Hosts: hosts, SweepInterval: cfg.Seconds("conductor", "sweep_interval"),
		Overdue:  func(n int) { measured.overdue.Set(float64(n)) },
		Restored: func(n int) { measured.restored.Add(float64(n)) },
	})
}

func newServer(p *service.Process, bus rpc.Transport, manager *conductor.Manager, s messaging.Service) (*rpc.Server, error) {
	endpoint, err := manager.Endpoint()
	if err != nil {
		return nil, err
	}
	p.Readiness.Require(conditionBus)
	s.Topic, s.Endpoint = cyborgrpc.ConductorTopic, endpoint
	s.Ready = func(up bool) { p.Readiness.Set(conditionBus, messaging.Consuming(up)) }
	p.Readiness.Explain(conditionBus, messaging.ListenImpediment(p.Config, bus, s.Topic))
	return messaging.NewServer(p.Config, bus, s)
}
