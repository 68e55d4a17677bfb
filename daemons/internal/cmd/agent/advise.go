package agent

import (
	"fmt"
	"log/slog"
	"slices"

	"github.com/go-cyborg/cyborg/daemons/agent/nvmedriver"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/drivers"
	"github.com/go-cyborg/cyborg/daemons/internal/drivers/cards"
	"github.com/go-cyborg/cyborg/daemons/internal/messaging"
	"github.com/go-cyborg/cyborg/pci/sysfs"
)

// advise logs what a start warns of until its first report: it makes the same parts and asks nobody but this host.
func (d Daemon) advise(cfg *config.Config, log *slog.Logger) {
	newLookup(cfg, log)
	messaging.Advise(cfg, log)
	d.adviseDrivers(cfg, sysfs.New(d.Sysfs), log)
}

// adviseDrivers logs what the drivers warn of on the host whose PCI tree that is.
func (d Daemon) adviseDrivers(cfg *config.Config, tree cards.Tree, log *slog.Logger) {
	for _, text := range withheldDrives(cfg) {
		log.Warn(text)
	}
	drivers.Advise(cfg, drivers.OptionsOf(cfg), d.host(tree, log))
}

// withheldDrives says that conductors and APIs keep the host's NVMe drives from everybody, as far as this configuration can tell:
// theirs may be another one.
func withheldDrives(cfg *config.Config) []string {
	limits, err := messaging.Limits(cfg)
	needs := cyborgrpc.CleanupDevice.Version()
	if err != nil || limits.Agent.Supports(needs) || !slices.Contains(cfg.List("agent", "enabled_drivers"), nvmedriver.Name) {
		return nil // a check has the error
	}
	return []string{fmt.Sprintf("%s: conductors and APIs give NVMe drives to nobody until they have [upgrade_levels] agent = %s; set it there once "+
		"all agents are upgraded, and here, so that this is not said again", nvmedriver.Name, needs)}
}
