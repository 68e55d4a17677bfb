package status

import (
	"context"
	"errors"
	"log/slog"

	"github.com/go-cyborg/cyborg/daemons/internal/cli"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/deployment"
	"github.com/go-cyborg/cyborg/daemons/internal/messaging"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/store/storeconfig"
	"github.com/go-cyborg/cyborg/pci"
)

// Scanner reads the PCI functions of the host.
type Scanner interface {
	Scan() ([]pci.Device, []pci.Warning, error)
}

// Program is one run of cyborg-status.
type Program struct {
	service.Invocation
	// PCI reads this host; nil skips the checks that look at it.
	PCI Scanner
	bus func(*config.Config) (messaging.Bus, error) // nil is that of the configuration
}

// exitUnexpected is the peer's code when the program itself fails.
const exitUnexpected = 255

// Run runs the command line and returns the exit code.
func (p Program) Run(ctx context.Context) int {
	return p.Execute(ctx, cli.Command{Short: "Check a Cyborg deployment", Commands: []cli.Command{{
		Use: "upgrade", Short: "Prepare an upgrade", Commands: []cli.Command{{
			Use: "check", Short: "Check the configuration, the database and the services before an upgrade",
			Long:    "Exits with code 0 if all checks pass, 1 after a warning and 2 after a failure.",
			Example: p.Program + " upgrade check --json", Flags: cli.OutputFlags(), Run: p.checkUpgrade,
		}},
	}}})
}

func (p Program) checkUpgrade(ctx context.Context, call *cli.Call) error {
	cfg, err := call.ReadConfig(ctx)
	if err != nil {
		return err
	}
	results, write := p.check(ctx, cfg), writeTable
	if call.Format() == "json" {
		write = writeJSON
	}
	if err := write(p.Stdout, results); err != nil {
		return &cli.ExitError{Code: exitUnexpected, Err: err}
	}
	return cli.Exit(int(worst(results)))
}

// checks is everything that is looked at, in the order of the table.
type checks struct {
	config *config.Config
	pci    Scanner
	// store is nil when the database cannot be reached; storeErr says why.
	store    *store.Store
	storeErr error
	open     func(*config.Config) (messaging.Bus, error)
}

func (p Program) check(ctx context.Context, c *config.Config) []Result {
	all := &checks{config: c, pci: p.PCI, open: p.bus}
	if all.open == nil {
		all.open = messaging.OpenBus
	}
	cfg, err := storeconfig.Config(c, slog.New(slog.DiscardHandler))
	if missing := deployment.DBSync(c).Missing; missing != nil { // the default would be a new SQLite file
		err = errors.New(flat(missing))
	}
	if err == nil {
		cfg.Attempts = 1 // somebody is waiting for the table
		all.store, err = store.ConnectAsFound(ctx, cfg)
	}
	all.storeErr = err
	if all.store != nil {
		defer all.store.Close() // nothing was written
	}
	var out []Result
	for _, check := range []struct {
		name string
		run  func(context.Context) Result
	}{
		{"Policy File JSON to YAML Migration", all.policyFile},
		{"Device state backfill", all.deviceStates},
		{"Options that do not count", all.ignored},
		{"Services of the deployment", all.services},
		{"PCI option names", all.optionNames},
		{"PCI option values", all.optionValues},
		{"Unsafe devices in the generic PCI driver", all.unsafeDevices},
		{"Agent drivers", all.agentDrivers},
		{"Upgrade levels", all.upgradeLevels},
		{"Agent addressing", all.agentAddressing},
		{"Downgrade safety", all.downgrade},
		{"Deployables not on offer", all.withdrawn},
		{"Database indexes", all.indexes},
		{"Extension tables", all.checkExtensions},
		{"Nova permissions", all.checkNovaPermissions},
		{"NVMe devices", all.drives},
	} {
		r := check.run(ctx)
		r.Check = check.name
		out = append(out, r)
	}
	return out
}
