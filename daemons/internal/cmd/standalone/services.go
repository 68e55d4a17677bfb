package standalone

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/api"
	"github.com/go-cyborg/cyborg/daemons/internal/api/policy"
	apicmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/api"
	"github.com/go-cyborg/cyborg/daemons/internal/conductor"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/dashboard"
	"github.com/go-cyborg/cyborg/daemons/internal/hoststate"
	"github.com/go-cyborg/cyborg/daemons/internal/messaging"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/nova"
	"github.com/go-cyborg/cyborg/daemons/internal/ownership"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/ovo"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/reconcile/placement"
	inventory "github.com/go-cyborg/cyborg/reconcile/placement/memory"
	"github.com/go-cyborg/cyborg/rpc"
	"github.com/go-cyborg/cyborg/rpc/memory"
)

// Config configures the services.
type Config struct {
	StateDir string             // directory for the database and the NVMe state; created if missing
	Listen   string             // host:port of the REST API, loopback only
	Hosts    []string           // compute hosts to create in Placement, as nova-compute would
	Logger   *slog.Logger       // nil disables logging
	Metrics  *messaging.Metrics // nil disables RPC metrics
	API      api.Config         // from [api.Settings]; Open adds the dependencies and a default Policy
	Limits   cyborgrpc.Limits   // RPC version caps of the conductor and the API; a zero cap means 1.1
	Seams    Seams
	// DashboardListen is the address of the dashboard. The default is a free loopback port.
	DashboardListen string
}

// Services holds the API, the conductor and their embedded dependencies. It is safe for concurrent use.
type Services struct {
	cfg       Config
	log       *slog.Logger
	registry  *ovo.Registry
	wire      cyborgrpc.Wire
	bus       *memory.Bus
	store     *store.Store
	notified  *nova.Recorder
	rpc       *rpc.Client // shared by the conductor and the API
	agents    *cyborgrpc.AgentAPI
	client    *placement.Client
	conflicts *ownership.Tracker
	conductor *conductor.Manager
	server    *rpc.Server
	api       net.Listener
	placement net.Listener
	dashboard net.Listener
	parts     []service.Part

	serving chan struct{} // closed once the conductor accepts requests
	ended   chan struct{} // closed at the end of Run
}

// Open creates the services and opens their listeners; [Services.Run] serves them. On failure, Open releases everything
// it opened.
func Open(ctx context.Context, cfg Config) (_ *Services, err error) {
	s := &Services{
		cfg: cfg, log: cfg.Logger, bus: memory.New(), notified: &nova.Recorder{},
		serving: make(chan struct{}), ended: make(chan struct{}),
	}
	if s.log == nil {
		s.log = slog.New(slog.DiscardHandler)
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.release())
		}
	}()
	s.notified.Log = s.log
	if s.registry, err = cyborg.NewRegistry(); err != nil {
		return nil, err
	}
	s.wire = cyborgrpc.NewWire(s.registry)
	if err := s.listen(); err != nil { // listen first, so that a bad address leaves no database behind
		return nil, err
	}
	if err := s.openStore(ctx); err != nil {
		return nil, err
	}
	if err := s.openPlacement(); err != nil {
		return nil, err
	}
	s.rpc = s.newClient(s.bus)
	db := applyWrapper[Store](cfg.Seams.Store, s.store)
	if err := s.openConductor(db); err != nil {
		return nil, err
	}
	if err := s.openDashboard(); err != nil {
		return nil, err
	}
	return s, s.openAPI(db)
}

// openStore opens the database, creating or upgrading it as needed.
func (s *Services) openStore(ctx context.Context) error {
	if err := os.MkdirAll(s.cfg.StateDir, 0o750); err != nil {
		return fmt.Errorf("state directory: %w; choose another with --state-dir", err)
	}
	file, err := filepath.Abs(filepath.Join(s.cfg.StateDir, "cyborg.sqlite"))
	if err != nil {
		return fmt.Errorf("state directory: %w", err)
	}
	s.store, err = store.Connect(ctx, store.Config{URL: "sqlite:///" + file, Attempts: 1, Log: s.log})
	if err != nil {
		return fmt.Errorf("database in %s: %w; choose a writable directory with --state-dir", s.cfg.StateDir, err)
	}
	if err := s.store.Upgrade(ctx, ""); err != nil {
		return fmt.Errorf("database in %s: %w", s.cfg.StateDir, err)
	}
	return nil
}

// openPlacement creates the in-process Placement, with a resource provider for each host.
func (s *Services) openPlacement() error {
	handler := inventory.New(nil)
	for _, host := range s.cfg.Hosts {
		if _, err := handler.Placement.CreateProvider("", host, ""); err != nil {
			return fmt.Errorf("create the resource provider of host %s: %w", host, err)
		}
	}
	var err error
	if s.placement, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
		return fmt.Errorf("open the Placement listener: %w", err)
	}
	s.parts = append(s.parts, service.HTTP("placement", s.placement, handler, s.log))
	return nil
}

func (s *Services) openConductor(db Store) (err error) {
	s.client = placement.NewNoAuth(s.PlacementURL(), nil, placement.Config{})
	s.conflicts = ownership.New(ownership.Config{Store: s.store, Placement: s.client, Logger: s.log})
	seams := s.cfg.Seams
	if s.agents, err = cyborgrpc.NewAgentAPI(s.rpc, applyWrapper(seams.Limits, s.limits())); err != nil {
		return err
	}
	dispatcher, err := cyborg.Local(s.addEraseGate(db)).Dispatcher(s.registry)
	if err != nil {
		return err
	}
	hosts := hoststate.New(hoststate.Config{Store: s.store, Placement: s.client, Logger: s.log})
	s.conductor, err = conductor.New(conductor.Config{
		Store: db, Placement: applyWrapper[reconcile.Placement](seams.Placement, s.conflicts.Publisher()),
		Notifier: applyWrapper[conductor.Notifier](seams.Notifier, s.notified),
		Agents:   s.agents,
		Registry: s.registry, Dispatcher: dispatcher, Logger: s.log,
		ReplyBudget: replyBudget, Conflicts: s.conflicts, Hosts: hosts,
	})
	if err != nil {
		return err
	}
	endpoint, err := s.conductor.Endpoint()
	if err != nil {
		return err
	}
	s.server, err = rpc.NewServer(s.bus, rpc.ServerConfig{
		Target:    rpc.Target{Topic: cyborgrpc.ConductorTopic, Server: "standalone"},
		Endpoints: []*rpc.Endpoint{endpoint}, Serializer: s.wire, Exceptions: cyborgrpc.Exceptions(), Logger: s.log,
		Ready: closeWhenReady(s.serving), Observe: s.cfg.Metrics.Observe, Interceptors: s.cfg.Metrics.Server(endpoint),
	})
	if err != nil {
		return err
	}
	s.parts = append(s.parts, service.Part{Name: "conductor", Run: s.serveConductor}, service.Part{Name: "host monitor", Run: hosts.Run})
	return nil
}

// replyBudget is how long the conductor waits for Placement updates before it replies to a report. The wait ensures
// that the devices are schedulable by the time the agent is ready.
const replyBudget = 30 * time.Second

// closeWhenReady returns a Ready callback that closes c when the server first starts consuming.
func closeWhenReady(c chan struct{}) func(up bool) {
	var once sync.Once
	return func(up bool) {
		if up {
			once.Do(func() { close(c) })
		}
	}
}

// serveConductor serves requests until ctx ends and then waits for reports that are still being processed.
func (s *Services) serveConductor(ctx context.Context) error {
	return errors.Join(s.server.Run(ctx), s.conductor.Close(context.WithoutCancel(ctx)))
}

func (s *Services) openAPI(db Store) error {
	conductor, err := s.conductorAPI(s.rpc, s.limits())
	if err != nil {
		return err
	}
	settings := s.cfg.API
	if settings.Policy == nil {
		if settings.Policy, err = policy.New(policy.Defaults(), nil, policy.Config{}); err != nil {
			return err
		}
	}
	settings.Authenticator, settings.HostGuard = api.NoAuth(), s.newHostGuard()
	handler, leaver, err := apicmd.Parts{
		Store: db, Conductor: conductor, Agents: s.agents, Placement: applyWrapper[reconcile.Placement](s.cfg.Seams.Placement, s.conflicts.Publisher()),
		Conflicts: s.conflicts, Log: s.log,
	}.Handler(settings)
	if err != nil {
		return err
	}
	s.parts = append(s.parts, s.startAfterConductor(service.HTTP("api", s.api, applyWrapper[http.Handler](s.cfg.Seams.Handler, handler), s.log)),
		service.Part{Name: "ARQ teardown", Run: leaver.Run})
	return nil
}

// limits returns the version caps of the services' RPC clients. The agent is always of this release, so its default cap
// allows cleanup_device.
func (s *Services) limits() cyborgrpc.Limits {
	limits := s.cfg.Limits
	if limits.Agent.IsZero() {
		limits.Agent = cyborgrpc.CleanupDevice.Version()
	}
	return limits
}

// listen opens the listeners of the REST API and the dashboard.
func (s *Services) listen() (err error) {
	if err := checkLoopback(s.cfg.Listen); err != nil {
		return err
	}
	if s.api, err = service.Listen(s.cfg.Listen); err != nil {
		return err
	}
	s.dashboard, err = dashboard.Listen(cmp.Or(s.cfg.DashboardListen, "127.0.0.1:0"))
	return err
}

// checkLoopback rejects non-loopback addresses, because the API requires no token.
func checkLoopback(address string) error {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return fmt.Errorf("listen on %s: %w; use HOST:PORT", address, err)
	}
	if ip := net.ParseIP(host); host != "localhost" && (ip == nil || !ip.IsLoopback()) {
		return fmt.Errorf("listen on %s: the REST API has no authentication, so it serves loopback addresses only; use 127.0.0.1", address)
	}
	return nil
}

// URL returns the base URL of the REST API.
func (s *Services) URL() string { return baseURL(s.api) }

// PlacementURL returns the base URL of the in-process Placement.
func (s *Services) PlacementURL() string { return baseURL(s.placement) }

func baseURL(l net.Listener) string {
	return (&url.URL{Scheme: "http", Host: l.Addr().String()}).String()
}

// Transport returns the in-process message bus.
func (s *Services) Transport() rpc.Transport { return s.bus }

// Notified returns the Nova event requests recorded so far.
func (s *Services) Notified() []nova.Body { return s.notified.Bodies() }
