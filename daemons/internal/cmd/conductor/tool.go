package conductor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"unicode"

	"github.com/go-cyborg/cyborg/daemons/internal/conductor"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/deployment"
	"github.com/go-cyborg/cyborg/daemons/internal/messaging"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/store/storeconfig"
	"github.com/go-cyborg/cyborg/reconcile/placement"
	"github.com/go-cyborg/cyborg/rpc/amqp"
)

// The sub-commands beside check-config.
const (
	commandPlan    = "plan"
	commandForget  = "forget-host"
	commandSteps   = "steps"
	commandRelease = "release-step"
	commandNVMe    = "nvme"
)

// forceHelp says what --force risks.
const forceHelp = "--force releases a step although a conductor still waits for its host: " +
	"if that is at work the next guest gets a card that is being written, so make sure first that the agent has stopped"

// commands are the sub-commands that look at the database.
func commands() []string {
	return []string{commandPlan, commandForget, commandSteps, commandRelease, commandNVMe}
}

// toolOptions are the flags of the sub-commands.
func toolOptions() []config.Option {
	return []config.Option{
		{Group: "plan", Name: "hostname", Flag: "hostname", Help: "host whose report is planned"},
		{Group: "plan", Name: "report", Flag: "report", Help: "file with the report, a JSON list of DriverDevice objects as agents send them; unset: the host's agent is asked"},
		{Group: "plan", Name: "json", Flag: "json", Kind: config.Bool, Default: false, Help: "print JSON instead of a table"},
		{Group: "plan", Name: "orphans", Flag: "orphans", Kind: config.Bool, Default: false, Help: "remove only the providers without a row"},
		{Group: "plan", Name: "force", Flag: "force", Kind: config.Bool, Default: false, Help: "do what " + commandRelease + " and " + commandNVMe + " " + wordForce + " refuse without it"},
	}
}

// tool is one run of a sub-command.
type tool struct {
	service.Invocation
	cfg       *config.Config
	store     *store.Store
	placement *placement.Client
	open      func(*config.Config) (messaging.Bus, error)
}

// runTool runs a sub-command and returns its exit code: 0, 1 when it failed or refused, 2 for a wrong command line.
func (d Daemon) runTool(ctx context.Context, v service.Invocation) int {
	schema, err := config.NewSchema(config.Options(config.HostFacts(ctx, Program)), toolOptions())
	if err != nil {
		return toolError(v, 1, err)
	}
	cfg, err := config.Load(schema, config.Source{Program: Program, Args: v.Args, Environ: v.Environ, Home: v.Home})
	if err != nil {
		return toolError(v, 1, err)
	}
	words := cfg.Args()
	if len(words) == 0 || !slices.Contains(commands(), words[0]) {
		return toolError(v, 2, fmt.Errorf("%q is not a command: write %s before or after the options", words, strings.Join(commands(), ", ")))
	}
	if err := d.run(ctx, v, cfg, words); err != nil {
		return toolError(v, 1, err)
	}
	return 0
}

func toolError(v service.Invocation, code int, err error) int {
	fmt.Fprintf(v.Stderr, "%s: %v\n", Program, err)
	return code
}

func (d Daemon) run(ctx context.Context, v service.Invocation, cfg *config.Config, words []string) (err error) {
	t := &tool{Invocation: v, cfg: cfg, open: d.bus}
	if t.open == nil {
		t.open = messaging.OpenBus
	}
	do, err := t.command(words)
	if err != nil {
		return err
	}
	if slices.Contains([]string{commandSteps, commandRelease, commandNVMe}, words[0]) {
		if missing := deployment.DBSync(cfg).Missing; missing != nil { // an old file of a trial would say that there is nothing
			return missing
		}
	} else {
		switch verdict := deployment.Tool(cfg); {
		case verdict.Trial:
			return errors.New("[placement] is missing: the Placement of a trial is in the conductor's memory, where nothing else can look at it")
		case verdict.Missing != nil:
			return verdict.Missing
		}
		if t.placement, err = newPlacement(cfg, placement.Config{}); err != nil {
			return err
		}
	}
	o := store.OptionsOf(cfg)
	o.Log = slog.New(slog.DiscardHandler)
	o.Existing, o.Attempts = true, 1 // whoever waits at the terminal is told at once
	if t.store, err = store.Open(ctx, o); err != nil {
		return storeconfig.Named(cfg, err)
	}
	defer func() { err = errors.Join(err, t.store.Close()) }()
	return do(ctx)
}

// command is what the words of a command line ask for.
func (t *tool) command(words []string) (func(context.Context) error, error) {
	host := t.cfg.String("plan", "hostname")
	switch {
	case words[0] == commandPlan && len(words) == 1 && host != "":
		return func(ctx context.Context) error { return t.plan(ctx, host) }, nil
	case words[0] == commandForget && len(words) == 2:
		return func(ctx context.Context) error { return t.forget(ctx, words[1]) }, nil
	case words[0] == commandSteps && len(words) == 1:
		return t.steps, nil
	case words[0] == commandRelease && len(words) == 2:
		return func(ctx context.Context) error { return t.releaseStep(ctx, words[1]) }, nil
	case words[0] == commandNVMe && len(words) == 1:
		return t.drives, nil
	case words[0] == commandNVMe && len(words) == 3 && words[1] == wordRetry:
		return func(ctx context.Context) error { return t.retryCleanup(ctx, words[2]) }, nil
	case words[0] == commandNVMe && len(words) == 3 && words[1] == wordForce:
		return func(ctx context.Context) error { return t.forceAvailable(ctx, words[2]) }, nil
	}
	var ways []string
	for _, u := range usages() {
		if name, _, _ := strings.Cut(u.Text, " "); name == words[0] {
			ways = append(ways, u.Text+": "+u.Help)
		}
	}
	return nil, fmt.Errorf("usage: %s", strings.Join(ways, "\n       "))
}

// writeJSON writes what a sub-command shows under --json.
func (t *tool) writeJSON(v any) error {
	out := json.NewEncoder(t.Stdout)
	out.SetIndent("", "  ")
	return out.Encode(v)
}

// line is a text as it may stand in a line of a table on a terminal.
func line(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, text)
}

// forget removes what a host left.
func (t *tool) forget(ctx context.Context, host string) error {
	bus := t.cfg.IsSet("DEFAULT", "transport_url") && !t.cfg.Bool("plan", "orphans")
	if bus {
		err := messaging.CheckAgentGone(ctx, t.cfg, host)
		if _, runs := errors.AsType[*amqp.ConsumedError](err); runs {
			return fmt.Errorf("host %s is not forgotten, its agent runs and would report it again: %w", host, err)
		}
	}
	gone, err := conductor.Forgetter{Store: t.store, Placement: t.placement, Providers: t.placement}.Forget(ctx, host, t.cfg.Bool("plan", "orphans"))
	for _, d := range gone.Devices {
		fmt.Fprintln(t.Stdout, "removed device", line(d))
	}
	for _, name := range gone.Providers {
		fmt.Fprintln(t.Stdout, "removed provider", line(name))
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(t.Stdout, "%d devices and %d providers without a row of %s removed\n", len(gone.Devices), len(gone.Providers), host)
	if !bus {
		return nil
	}
	if err := messaging.DeleteAgentQueue(ctx, t.cfg, host); err != nil {
		return fmt.Errorf("rows and providers are removed, the agent's queue is not: %w", err)
	}
	return nil
}
