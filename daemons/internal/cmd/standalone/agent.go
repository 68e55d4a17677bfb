package standalone

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/daemons/agent/nvmedriver"
	agentcmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/agent"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/drivers"
	"github.com/go-cyborg/cyborg/nvme/pool"
	"github.com/go-cyborg/cyborg/pci/sysfs"
	"github.com/go-cyborg/cyborg/rpc"
)

// AgentConfig says how an agent runs.
type AgentConfig struct {
	Config    *config.Config
	Sysfs     string        // root of the host's PCI tree
	Transport rpc.Transport // nil is the bus
	Interval  time.Duration // between reports; 0 is the agent's default
	Ready     func()        // called when the start has succeeded; nil for nobody
	NoRules   func(error)   // as in [agent.Config]
	// Host changes what the drivers see of the machine; nil leaves it as it is.
	Host func(drivers.Host) drivers.Host
}

// RunAgent runs an agent against the services until ctx ends: the drivers of its configuration, an RPC client of
// its own under the caps of [upgrade_levels], a server that is told of drives to be erased, and no way to the database.
// It starts once the services serve, which [Services.Run] must see to, and returns why a start failed.
func (s *Services) RunAgent(ctx context.Context, a AgentConfig) (err error) {
	limits, err := cyborgrpc.ParseLimits(a.Config.String("upgrade_levels", "conductor"), a.Config.String("upgrade_levels", "agent"))
	if err != nil {
		return &agent.ConfigError{Err: err}
	}
	if a.Transport == nil {
		a.Transport = s.bus
	}
	conductor, err := agent.Connect(a.Transport, agent.ConnectConfig{
		Cap: through(s.cfg.Seams.Limits, limits).Conductor, Logger: s.log,
		Observe: s.cfg.Metrics.Observe, Interceptors: s.cfg.Metrics.Client(),
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, conductor.Close(context.WithoutCancel(ctx))) }()
	machine := hostOf(a.Sysfs)
	machine.Cleanups, machine.Records = conductor.Cleanups(), conductor.DriveRecords()
	machine = through(a.Host, machine)
	made, err := s.drivers(a.Config, machine)
	if err != nil {
		return err
	}
	name := a.Config.String("agent", "resource_provider_name")
	runner, err := agent.New(agent.Config{
		Hostname: name, Drivers: made, Conductor: conductor, PCI: machine.PCI,
		Inventory: through(s.cfg.Seams.Inventory, conductor.Inventory()),
		Interval:  a.Interval, Ready: a.Ready, NoRules: a.NoRules, Logger: s.log,
	})
	if err != nil {
		return err
	}
	if err := s.wait(ctx); err != nil {
		return err
	}
	return s.serveAgent(ctx, a.Transport, name, runner)
}

// serveAgent runs an agent once its server takes requests, until ctx ends or the start of the agent fails.
func (s *Services) serveAgent(ctx context.Context, bus rpc.Transport, name string, runner *agent.Agent) error {
	endpoint := rpc.NewEndpoint("", cyborgrpc.AgentVersion)
	agentcmd.HandleCleanup(endpoint, runner.CleanupDevice)
	serving := make(chan struct{})
	server, err := rpc.NewServer(bus, rpc.ServerConfig{
		Target:    rpc.Target{Topic: cyborgrpc.AgentTopic, Server: name},
		Endpoints: []*rpc.Endpoint{endpoint}, Serializer: s.wire, Exceptions: cyborgrpc.Exceptions(), Logger: s.log,
		Ready: closes(serving), Observe: s.cfg.Metrics.Observe, Interceptors: s.cfg.Metrics.Server(endpoint),
	})
	if err != nil {
		return err
	}
	group, running := errgroup.WithContext(ctx)
	group.Go(func() error { return server.Run(running) })
	group.Go(func() error {
		select {
		case <-serving:
		case <-running.Done():
		}
		return runner.Run(rpc.WithRequest(running, rpc.AdminContext()))
	})
	return group.Wait()
}

// wait returns when the services serve or ctx has ended.
func (s *Services) wait(ctx context.Context) error {
	select {
	case <-s.serving:
	case <-s.ended:
	case <-ctx.Done():
	}
	select {
	case <-s.ended:
		return errors.New("agent start: the services have ended")
	default:
		return nil
	}
}

// Drivers makes the drivers that a configuration enables, over the PCI tree at root. They can be asked what they find, and
// erase nothing.
func (s *Services) Drivers(cfg *config.Config, root string) ([]agent.Driver, error) {
	return s.drivers(cfg, hostOf(root))
}

func (s *Services) drivers(cfg *config.Config, machine drivers.Host) ([]agent.Driver, error) {
	machine.Logger = s.log
	made, err := drivers.Load(through(s.cfg.Seams.Options, optionsOf(cfg, s.cfg.StateDir)), machine)
	if err != nil {
		return nil, fmt.Errorf("agent start: %w", err)
	}
	return made, nil
}

// optionsOf are the options of all drivers. What outlasts the agent is below the state directory.
func optionsOf(cfg *config.Config, stateDir string) drivers.Options {
	o := drivers.OptionsOf(cfg)
	o.NVMe.Folder = filepath.Join(stateDir, "nvme")
	o.NVMe.AdoptionAdvice = func(address, serial string) string { // cyborg-agent cannot reach this process
		return "create the empty file " + pool.AdoptionMarker(o.NVMe.Folder, address, serial)
	}
	return o
}

// hostOf is what drivers see of the machine whose PCI tree is at root.
func hostOf(root string) drivers.Host {
	return drivers.Host{PCI: sysfs.New(root), Drives: nvmedriver.MachineOf(root)}
}
