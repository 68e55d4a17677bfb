package service

import (
	"context"
	"io"
	"log/slog"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/go-cyborg/cyborg/daemons/internal/cli"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/deployment"
	"github.com/go-cyborg/cyborg/daemons/internal/logging"
)

// Invocation is how a daemon was called.
type Invocation struct {
	// Program is the daemon's name, which also names its files.
	Program string
	// Args is the command line without the program's name; Environ holds
	// KEY=VALUE pairs; Home is the user's directory, empty for none.
	Args, Environ []string
	Home          string
	// Assumed is what counts as configuration file where there is none.
	Assumed string
	// Stdout takes the output of --version and check-config, Stderr errors
	// before the log is open and the log when it has no file.
	Stdout, Stderr io.Writer
	// Options are declared beside the table all daemons share.
	Options []config.Option
	// Commands are the program's own sub-commands.
	Commands []cli.Command
	// Check adds the daemon's own checks; it must report every problem. An
	// option whose value is not valid, which is reported beside it, reads as
	// unset. May be nil.
	Check func(*config.Config) error
	// Advise makes what a start makes and hands it the log, for its warnings:
	// check-config prints them, and after HUP they are logged. A start does not
	// call it, because there the parts themselves log them. May be nil.
	Advise func(*config.Config, *slog.Logger)
	// Judge says what the program lacks in a configuration, and what is embedded
	// in it: a part of the checks, at the start and whenever the files are read
	// again. Nil finds nothing.
	Judge func(*config.Config) deployment.Verdict
}

// Start builds the parts of a daemon from its configuration. It may wait for
// something until ctx ends; signals are handled meanwhile.
type Start func(context.Context, *Process) ([]Part, error)

// Open reads and checks the configuration and opens the log. The caller closes
// the process's Logger.
func Open(v Invocation, schema *config.Schema, source config.Source) (*Process, error) {
	c, err := config.Read(schema, source)
	if err != nil {
		return nil, err
	}
	if err := c.CheckAll(v.check); err != nil {
		return nil, err
	}
	logger, err := logging.NewLogger(logging.ConfigOf(c, v.Program, v.Stderr))
	if err != nil {
		return nil, err
	}
	log := logger.Named("cyborg.service")
	p := &Process{
		Program: v.Program, Config: c, Logger: logger, Registry: prometheus.NewRegistry(),
		Readiness: NewReadiness(log), Reports: &Reports{},
		schema: schema, source: source, log: log, notify: systemdNotifier(log), called: v,
	}
	p.registerMetrics()
	p.greet()
	p.stand(v.judge(c))
	return p, nil
}

func (p *Process) registerMetrics() {
	build := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "cyborg_build_info", Help: "Always 1; the labels tell what runs.",
		ConstLabels: prometheus.Labels{"program": p.Program, "version": Version()},
	})
	build.Set(1)
	p.Registry.MustRegister(build, collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	p.reload = newReloadMetrics(p.Registry)
	p.reload.done(true)
}

// greet logs what is worth knowing of a start: version, files, warnings, and at
// DEBUG every option, secrets masked, as the peer does.
func (p *Process) greet() {
	p.log.Info("starting", "program", p.Program, "version", Version(), "files", p.Config.Files())
	p.warn(p.Config)
	if err := p.Logger.SyslogError(); err != nil {
		p.log.Warn("nothing is written to syslog until it can be reached", "error", err)
	}
	if texts := p.Config.Overridden(); len(texts) > 0 {
		p.log.Info("values of earlier files that later ones replace", "options", strings.Join(texts, "; "))
	}
	if texts := p.Config.WithoutEffect(); len(texts) > 0 {
		p.log.Info("options of the peer that are ignored here", "options", strings.Join(texts, ", "))
	}
	if !p.Config.Bool("DEFAULT", "log_options") || !p.log.Enabled(context.Background(), slog.LevelDebug) {
		return
	}
	for _, s := range p.Config.Effective() {
		p.log.Debug("option", "name", s.Name.String(), "value", s.Text, "from", s.From())
	}
}

func (p *Process) run(ctx context.Context, start Start) error {
	signals, end := watchSignals()
	defer end()
	p.signals = signals
	ticks, stop, err := watchdogTicks()
	if err != nil {
		p.log.Warn("watchdog of systemd is not understood", "error", err)
	}
	defer stop()
	p.ticks = ticks
	var parts []Part
	part, ok, err := p.operations()
	if err != nil {
		return err
	}
	if ok {
		parts = append(parts, part)
	}
	return p.Run(ctx, append(parts, p.daemon(start))...)
}
