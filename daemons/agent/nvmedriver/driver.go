package nvmedriver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/pci/sysfs"
	"github.com/go-cyborg/cyborg/reconcile"
)

// Driver implements [agent.Driver] and [agent.Custodian]. It belongs to one agent.
type Driver struct {
	cfg    Config
	rules  rules
	memory memory
	log    *slog.Logger

	mu        sync.Mutex
	stored    map[pci.Address]reconcile.Device // nil before the first [Driver.Stored]
	warned    map[pci.Warning]bool
	standing  map[pci.Address]*Standing
	jobs      map[string]*job      // by the serial number, which the controllers of a subsystem share
	retries   map[string]int       // by stage, see [Driver.Retries]
	announced map[pci.Address]bool // new drives for which another pass was asked

	// met are the drives that have said who they are.
	met map[pci.Address]identified
	// uses are when the host was seen to use a drive in this run.
	uses map[use]time.Time
	// asked has the serial numbers of the clean drives that have said in this run how their last sanitize ended.
	asked map[pci.Address]string
	// again is until when [job.pause] leaves a drive alone, by the key of its job; an operator who adopts it ends that.
	again map[string]time.Time

	// staged is the firmware that the next reset of a free drive brings, as it said last.
	staged map[pci.Address]string
	claims map[string]*sync.Mutex // by the key of a drive's job, so that no claim is taken for that of a stranger

	work *work // nil until [Driver.Start]
}

var (
	_ agent.Driver    = (*Driver)(nil)
	_ agent.Custodian = (*Driver)(nil)
)

// New validates the options and makes the driver. What is wrong with them is an *[agent.ConfigError].
func New(cfg Config) (*Driver, error) {
	r, err := parseRules(cfg.DeviceSpec)
	if cfg.Host == "" {
		err = errors.Join(errors.New("the name of the host ([DEFAULT] host) is empty: names of resource providers start with it"), err)
	}
	if err != nil {
		return nil, &agent.ConfigError{Err: err}
	}
	if cfg.Scanner == nil {
		cfg.Scanner = sysfs.New("/sys")
	}
	if cfg.Machine == nil {
		cfg.Machine = thisMachine{}
	}
	if cfg.Timeout <= 0 {
		cfg.Timeout = 15 * time.Minute
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	return &Driver{
		cfg: cfg, rules: r, memory: memory{cfg.Folder}, log: cfg.Logger,
		warned: map[pci.Warning]bool{}, standing: map[pci.Address]*Standing{}, jobs: map[string]*job{}, announced: map[pci.Address]bool{},
		retries: map[string]int{"begin": 0, "drive": 0, "finish": 0}, met: map[pci.Address]identified{}, uses: map[use]time.Time{},
		asked: map[pci.Address]string{}, again: map[string]time.Time{}, staged: map[pci.Address]string{}, claims: map[string]*sync.Mutex{},
	}, nil
}

// Name implements [agent.Driver].
func (d *Driver) Name() string { return Name }

// feature is what the driver needs the conductor for.
const feature = "the erase of NVMe drives (" + Name + ")"

// InitHost implements [agent.Driver]: what becomes of a drive is recorded through object indirection.
func (d *Driver) InitHost(_ context.Context, conductor agent.Caps) (agent.Needs, error) {
	return agent.Needs{Indirection: feature}, agent.RequireIndirection(conductor, feature)
}

// Discover implements [agent.Driver]: the drives that may be given to guests. A drive that was never seen is looked at beside
// it, and is reported later.
func (d *Driver) Discover(context.Context) ([]*cyborg.DriverDevice, error) {
	views, err := d.look(true)
	if err != nil {
		return nil, err
	}
	var out []*cyborg.DriverDevice
	for _, v := range views {
		if v.replan(d.cfg.Timeout) {
			k, err := d.plan(v)
			if err != nil { // one that does not answer stays as it was
				d.log.Info("nobody could find out whether an nvme drive can be erased", "address", v.kept.Address, "error", err)
			}
			v.kept = k
		}
		why := v.obstacle()
		d.note(v, why)
		if why == "" {
			out = append(out, v.device(d.cfg.Host))
			d.announce(v)
			continue
		}
		if v.unknown() {
			d.examine(v)
		}
	}
	return out, nil
}

// announce has the agent look again once a new drive is stored: it waits for its first erase then.
func (d *Driver) announce(v view) {
	d.mu.Lock()
	defer d.mu.Unlock()
	address := v.decision.Device.Address
	if v.row == nil && d.work != nil && !d.announced[address] {
		d.announced[address] = true
		d.work.look()
	}
}

// Addresses are the drives that the rules select, reported or not.
func (d *Driver) Addresses() ([]pci.Address, error) {
	found, _, err := d.cfg.Scanner.Scan()
	if err != nil {
		return nil, err
	}
	var out []pci.Address
	for _, decision := range d.rules.choose(found).Selected() {
		out = append(out, decision.Device.Address)
	}
	return out, nil
}

// look reads the host and brings the drives that the rules select together with what is known of them. What is stored is fresh
// when the conductor was asked just now.
func (d *Driver) look(fresh bool) ([]view, error) {
	found, warnings, err := d.cfg.Scanner.Scan()
	if err != nil {
		return nil, agent.Unreadable(fmt.Errorf("discover nvme drives: %w", err))
	}
	d.mu.Lock()
	stored := d.stored
	d.mu.Unlock()
	for _, f := range found {
		if row, ok := stored[f.Address]; ok && ours(&row) && !f.Class.Known() { // it must not count as missing
			return nil, fmt.Errorf("discover nvme drives: the pci class of %s cannot be read", f.Address)
		}
	}
	chosen := d.rules.choose(found)
	d.warn(append(append(warnings, chosen.Warnings...), d.rules.overlaps(chosen, found)...))
	selected := chosen.Selected()
	views := make([]view, len(selected))
	now := make(map[pci.Address]bool, len(selected))
	for i, decision := range selected {
		now[decision.Device.Address] = true
		views[i] = d.view(decision, stored, fresh)
		if len(views[i].users) > 0 {
			d.disown(&views[i])
		}
	}
	d.leftOut(found, now)
	d.mu.Lock()
	defer d.mu.Unlock()
	for address := range d.standing {
		if !now[address] && stored != nil {
			if _, row := stored[address]; !row {
				delete(d.standing, address)
			}
		}
	}
	return views, nil
}

// warn logs the warnings that the pass before did not have. That a rule selects every drive is what some want.
func (d *Driver) warn(warnings []pci.Warning) {
	d.mu.Lock()
	before := d.warned
	d.warned = make(map[pci.Warning]bool, len(warnings))
	for _, w := range warnings {
		d.warned[w] = true
	}
	d.mu.Unlock()
	for _, w := range warnings {
		if !before[w] && w.Code != pci.WarnMatchesAll {
			d.log.Warn(w.Message, "where", w.Where, "code", string(w.Code))
		}
	}
}
