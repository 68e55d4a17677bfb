package standalone

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/daemons/internal/api"
	apicmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/api"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/deployment"
	"github.com/go-cyborg/cyborg/daemons/internal/drivers"
	"github.com/go-cyborg/cyborg/daemons/internal/messaging"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
	"github.com/go-cyborg/cyborg/rpc"
)

const program = "cyborg-standalone"

// conditionRules is bad while a driver has no rules, as in cyborg-agent.
const conditionRules = "device rules"

// serveFlags are the options that are this command's own; everything else is the daemons' command line.
type serveFlags struct {
	sysfs, stateDir, listen string
	assumed                 string // what is served for want of a configuration
}

// Main is the serve command: services and an agent until a signal ends them. It returns the exit code.
func Main(ctx context.Context, args, environ []string, stdout, stderr io.Writer) int {
	f, rest, err := parseServe(args)
	if err != nil {
		fmt.Fprintf(stderr, "cyborg-standalone serve: %v\n", err)
		return 1
	}
	home, _ := os.UserHomeDir() // none: ~ is not looked at
	assumed, said := f.assume(ctx, config.Source{Program: program, Args: rest, Environ: environ, Home: home})
	f.assumed = said
	return service.Main(ctx, service.Invocation{
		Program: program, Args: rest, Environ: environ, Home: home, Assumed: assumed, Stdout: stdout, Stderr: stderr,
		Check: f.check,
		Advise: func(cfg *config.Config, log *slog.Logger) {
			host := hostOf(f.sysfs)
			host.Logger = log
			drivers.Advise(cfg, optionsOf(cfg, f.stateDir), host)
		},
		Judge: deployment.Standalone,
		Flags: []service.Term{
			{Text: "--sysfs DIR", Help: "root of the PCI tree, /sys where not given"},
			{Text: "--state-dir DIR", Help: "directory of the database and of what is known of NVMe drives, cyborg-state where not given"},
			{Text: "--listen ADDR", Help: "address:port of the API, 127.0.0.1:6666 where not given"},
		},
	}, f.start)
}

// parseServe takes this command's options out of the command line.
func parseServe(args []string) (f serveFlags, rest []string, err error) {
	own := flag.NewFlagSet("serve", flag.ContinueOnError)
	own.SetOutput(io.Discard)
	own.StringVar(&f.sysfs, "sysfs", "/sys", "")
	own.StringVar(&f.stateDir, "state-dir", "cyborg-state", "")
	own.StringVar(&f.listen, "listen", "127.0.0.1:6666", "")
	var mine []string
	for i := 0; i < len(args); i++ {
		name, _, inline := strings.Cut(strings.TrimLeft(args[i], "-"), "=")
		if !strings.HasPrefix(args[i], "-") || !slices.Contains([]string{"sysfs", "state-dir", "listen"}, name) {
			rest = append(rest, args[i])
			continue
		}
		mine = append(mine, args[i])
		if !inline && i+1 < len(args) {
			i++
			mine = append(mine, args[i])
		}
	}
	return f, rest, own.Parse(mine)
}

// check finds what no start could succeed with, before anything is written: options of the drivers, a PCI tree that
// cannot be read, devices that may not be managed.
func (f serveFlags) check(cfg *config.Config) error {
	host := hostOf(f.sysfs)
	made, problem := drivers.Load(optionsOf(cfg, f.stateDir), host)
	_, err := api.Settings(cfg)
	_, limits := messaging.Limits(cfg)
	problem = errors.Join(problem, err, limits)
	if _, _, err := host.PCI.Scan(); err != nil {
		return errors.Join(problem, fmt.Errorf("%w; name the root of a PCI tree with --sysfs", err))
	}
	for _, d := range made {
		_, err := d.Discover(context.Background())
		if _, noRules := errors.AsType[*agent.NoRulesError](err); err != nil && !noRules {
			problem = errors.Join(problem, fmt.Errorf("%s: %w", d.Name(), err))
		}
	}
	return problem
}

// start builds the parts of the process: the services, and an agent on this host.
func (f serveFlags) start(ctx context.Context, p *service.Process) ([]service.Part, error) {
	log := p.Logger.Named("cyborg.standalone")
	p.Readiness.Watch(conditionRules)
	p.Readiness.Set(conditionRules, nil) // until a driver says otherwise
	host := p.Config.String("agent", "resource_provider_name")
	settings, err := api.Settings(p.Config)
	if err != nil {
		return nil, err
	}
	limits, err := limitsOf(p.Config)
	if err != nil {
		return nil, err
	}
	apicmd.Observe(&settings, p.Registry, p.Logger.Named("cyborg.api.access"))
	services, err := Open(ctx, Config{
		Limits:   limits,
		StateDir: f.stateDir, Listen: f.listen, Hosts: []string{host}, Logger: log, Metrics: messaging.NewMetrics(p.Registry, p.Program),
		API: settings,
	})
	if err != nil {
		return nil, err
	}
	if f.assumed != "" {
		log.Info(f.assumed)
	}
	log.Info("serving", "api", services.URL(), "placement", services.PlacementURL(), "host", host)
	return []service.Part{
		{Name: "services", Run: services.Run},
		{Name: "agent", Run: func(ctx context.Context) error { return f.agent(ctx, services, p, log) }},
	}, nil
}

// limitsOf are the configured caps. One of calls to agents that is not set is left to [Config]: the default of a deployment
// is for agents of earlier releases.
func limitsOf(cfg *config.Config) (cyborgrpc.Limits, error) {
	limits, err := messaging.Limits(cfg)
	if !cfg.IsSet("upgrade_levels", "agent") {
		limits.Agent = rpc.Version{}
	}
	return limits, err
}

func (f serveFlags) agent(ctx context.Context, s *Services, p *service.Process, log *slog.Logger) error {
	return s.RunAgent(ctx, AgentConfig{
		Config: p.Config, Sysfs: f.sysfs, Ready: func() { log.Info("agent is ready") },
		NoRules: func(err error) { p.Readiness.Set(conditionRules, err) },
	})
}
