package agent

import (
	"context"
	"errors"
	"fmt"

	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/drivers"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/pci/sysfs"
)

// commandReport is the sub-command that prints what the drivers find on this host, in the form of a report. It sends
// nothing and needs no service, so it runs beside the agent of Cyborg 17, too.
const commandReport = "report"

// printReport runs the sub-command and returns its exit code. ok is false when the command line does not ask for it.
func (d Daemon) printReport(ctx context.Context, v service.Invocation) (code int, ok bool) {
	cfg, err := v.Load(ctx)
	if err == nil && (len(cfg.Args()) != 1 || cfg.Args()[0] != commandReport) {
		return 0, false
	}
	var text []byte
	if err == nil {
		text, err = d.reportOf(ctx, cfg)
	}
	if err != nil {
		fmt.Fprintf(v.Stderr, "%s: %v\n", Program, err)
		return 1, true
	}
	if string(text) == "[]" {
		fmt.Fprintf(v.Stderr, "%s: no enabled driver finds a device on this host; check-config says more\n", Program)
	}
	fmt.Fprintf(v.Stdout, "%s\n", text)
	return 0, true
}

func (d Daemon) reportOf(ctx context.Context, cfg *config.Config) ([]byte, error) {
	registry, err := cyborg.NewRegistry()
	if err != nil {
		return nil, err
	}
	made, err := drivers.Load(drivers.OptionsOf(cfg), d.host(sysfs.New(d.Sysfs), nil))
	if err != nil {
		return nil, err
	}
	reported, problems := []cyborgrpc.ReportedDevice{}, []error{}
	for _, driver := range made {
		found, err := driver.Discover(ctx)
		if err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", driver.Name(), err))
		}
		for _, device := range found {
			reported = append(reported, cyborgrpc.ReportedDevice{Device: device})
		}
	}
	if err := errors.Join(problems...); err != nil {
		return nil, err
	}
	return cyborgrpc.NewWire(registry).Serialize(ctx, reported)
}
