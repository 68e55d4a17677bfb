package agent

import (
	"path/filepath"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/drivers"
	"github.com/go-cyborg/cyborg/daemons/internal/drivers/cards"
	"github.com/go-cyborg/cyborg/daemons/internal/guestdir"
	"github.com/go-cyborg/cyborg/internal/busscan"
	"github.com/go-cyborg/cyborg/pci/sysfs"
	"github.com/go-cyborg/cyborg/rpc"
)

// CleanupDir is the part of the state directory that holds the records of cleaned cards.
const CleanupDir = "cleanup"

// networksFile is the file in the state directory that lists the devices with a physical network.
const networksFile = "physical-networks"

// Assembly holds the inputs of [Daemon.Assemble].
type Assembly struct {
	Config    *config.Config
	Options   drivers.Options
	Conductor *agent.Remote
	// Agent is the agent's configuration. The caller must set its Hostname, Inventory and Logger fields. Assemble sets
	// Drivers, Conductor and NUMANodes.
	Agent agent.Config
	// Registry, if not nil, receives the metrics of cards and drives.
	Registry prometheus.Registerer
	// WrapHost, if not nil, modifies the drivers' view of the machine.
	WrapHost func(drivers.Host) drivers.Host
	// Refusal, if not nil, makes the agent send only its census, and end with this error.
	Refusal error
}

// sharedTree lets the agent and its drivers share one scan of the bus in each period.
type sharedTree struct {
	sysfs.FS
	cache *busscan.Cache
}

// SharedScan implements [busscan.Sharer].
func (t sharedTree) SharedScan() *busscan.Cache { return t.cache }

// Assemble loads the drivers and creates the agent and its RPC endpoint, without starting either. cyborg-agent and
// cyborg-standalone both use it, so that their agents have the same features.
func (d Daemon) Assemble(a Assembly) (*agent.Agent, *rpc.Endpoint, error) {
	c := a.Agent
	if c.Reported == nil {
		c.Reported = func(error) {}
	}

	if a.Registry == nil {
		a.Registry = prometheus.NewRegistry()
	}

	for _, text := range slices.Concat(drivers.Deprecated(a.Config), drivers.WithoutDrives(a.Config)) {
		c.Logger.Warn(text)
	}

	metrics := newDriveMetrics(a.Registry)
	tree := d.newTree()
	host := d.host(sharedTree{tree, &busscan.Cache{}}, c.Logger)
	host.Cleanups = a.Conductor.Cleanups()
	host.Records = a.Conductor.DriveRecords()
	host.Erased = metrics.recordErase
	host.IsService = true
	host.Owners = a.Conductor.OwnerChecks()
	guestDir := guestdir.New(a.Config.String("agent", "libvirt_guest_dir"))
	host.FindGuest = guestDir.FindGuest
	c.Guests = (*agent.GuestDirectory)(guestDir)

	if a.WrapHost != nil {
		host = a.WrapHost(host)
	}

	loaded, err := loadDrivers(a, host)
	if err != nil {
		return nil, nil, err
	}

	metrics.watchDrivers(loaded)

	if !a.Options.IsFake() {
		c.Inspector = inspector{tree, host.Drives}
		c.Inspected = newCardMetrics(a.Registry).set
		c.RequireVFIODriver = a.Config.Bool("agent", "require_vfio_driver")
	}

	c.FallbackMediator = cards.NewMediator(host.PCI)
	c.Discovered = (&drivers.HostCheck{Options: a.Options, Host: host}).LogWarnings
	c.Drivers = loaded
	c.Conductor = a.Conductor
	c.Reported = d.withUdevCheck(c.Reported, loaded, c.Logger)
	c.NUMANodes = reportsNUMANodes(a.Config)
	c.PCI = host.PCI
	c.NetworksFile = a.Options.StateFile(networksFile)
	c.Sysfs = d.Sysfs
	c.StateDir = filepath.Join(a.Options.StateDir, CleanupDir)

	runner, err := agent.New(c)
	if err != nil {
		return nil, nil, err
	}

	names := []string{c.Hostname}
	if c.OtherName != "" {
		names = append(names, c.OtherName)
	}

	exportHostNames(a.Registry, names)
	endpoint := newEndpoint(runner, names, newImageFetcher(a.Config, c.Logger))
	handleListDrives(endpoint, names, findDriveLister(loaded))
	handleListGuests(endpoint, names, guestDir)

	return runner, endpoint, nil
}

// reportsNUMANodes reports whether the version cap is set, by which the operator confirms that all conductors are upgraded.
func reportsNUMANodes(cfg *config.Config) bool { return cfg.IsSet("upgrade_levels", "conductor") }
