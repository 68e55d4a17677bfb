package vfio

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/go-cyborg/cyborg/internal/roster"
	"github.com/go-cyborg/cyborg/internal/statedir"
	"github.com/go-cyborg/cyborg/pci/sysfs"
)

// ErrInUse means that a process, such as a guest, has a group open. Try again after the process has exited.
var ErrInUse = errors.New("a process has the IOMMU group open")

// ErrLocked means that another process is using the state directory.
var ErrLocked = statedir.ErrLocked

// Config configures a [Binder].
type Config struct {
	// Dir is the state directory, which must survive restarts. It is created if necessary. Required.
	Dir string
	// Root is the directory that contains sys, dev, proc and lib/modules. It defaults to "/".
	Root string
	// Kernel replaces the running kernel in tests; see package vfiotest.
	Kernel Kernel
	// Logger receives the results of crash recovery, and warnings of changed addresses and a missing modules.alias.
	// If nil, logs are discarded.
	Logger *slog.Logger
	// RunsCleanup declares that the caller runs each function's [pci.Decision.Cleanup] before a new owner can use the
	// function. By default, a function with a cleanup command gets no new owner.
	RunsCleanup bool
}

// Binder gives IOMMU groups to owners. It is safe for concurrent use and runs one operation at a time. A context stops
// an operation only between steps, because the kernel cannot cancel a change of driver.
type Binder struct {
	host        host
	bootID      string
	statePath   string
	runsCleanup bool

	mu      sync.Mutex
	lock    io.Closer // nil after Close
	state   state
	missing []roster.Missing // the owned functions that the last scan did not find

	tree             sysfs.FS // remembers the serial numbers
	checkSerialsOnce sync.Once
}

// Open locks the state directory and restores the groups whose Bind or Restore was interrupted. If a group cannot be
// restored, the error is logged and the group keeps its owner until [Binder.Restore] succeeds.
func Open(cfg Config) (*Binder, error) {
	if cfg.Dir == "" {
		return nil, errors.New("vfio: Config.Dir is required")
	}
	root := cmp.Or(cfg.Root, "/")
	bootID, err := os.ReadFile(filepath.Join(root, "proc/sys/kernel/random/boot_id"))
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, err
	}
	log := cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	b := &Binder{host: newHost(root, cfg.Kernel, log), bootID: strings.TrimSpace(string(bootID)), statePath: filepath.Join(cfg.Dir, stateFile)}
	b.tree = sysfs.New(b.host.sysfs)
	b.runsCleanup = cfg.RunsCleanup
	if b.lock, err = statedir.Lock(cfg.Dir); err != nil {
		return nil, err
	}
	if b.state, err = loadState(b.statePath); err != nil {
		return nil, errors.Join(err, b.Close())
	}
	if len(b.state.Bindings) > 0 {
		if err := b.followFunctions(); err != nil {
			log.Error("cannot check whether pci addresses have changed; binds fail until the check succeeds", "error", err)
		}
	}
	b.restoreInterrupted(log)
	return b, nil
}

func (b *Binder) restoreInterrupted(log *slog.Logger) {
	for address, r := range b.state.Bindings {
		if r.Complete {
			continue
		}
		if err := b.restore(r); err != nil {
			log.Error("cannot restore drivers after an interrupted vfio operation", "address", address, "owner", r.Owner, "error", err)
		} else {
			log.Info("restored drivers after an interrupted vfio operation", "address", address, "owner", r.Owner)
		}
	}
}

// Close unlocks the state directory. Groups stay bound. Later operations return [fs.ErrClosed].
func (b *Binder) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	lock := b.lock
	if b.lock = nil; lock == nil {
		return nil
	}
	return lock.Close()
}

// Owners maps the current address of each function that has an owner to that owner.
func (b *Binder) Owners() map[string]string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.state.mapOwners()
}

// Check returns a copy of groups in which [Group.Err] is also set if the host depends on a function, if a function's
// VFIO driver is not loaded, if the caller does not run its cleanup command, or if it may be an owner's renumbered function. It changes
// no driver. Use it to avoid offering groups that [Binder.Bind] would refuse.
func (b *Binder) Check(groups []Group) []Group {
	b.mu.Lock()
	defer b.mu.Unlock()
	var followErr error
	mayHaveMoves := len(b.state.Bindings) > 0 || len(b.missing) > 0
	if b.lock != nil && mayHaveMoves {
		followErr = b.followFunctions()
	}
	groups, tables := slices.Clone(groups), b.host.newTables()
	for i, g := range groups {
		err := cmp.Or(g.Err, followErr, b.checkIdentified(g, g.listAddresses()), b.checkCleanup(g))
		if err == nil {
			_, err = b.host.plan(g, tables)
		}
		groups[i].Err = err
	}
	return groups
}

// checkCleanup refuses a free function whose cleanup command the caller does not run. An owner keeps the functions that it has.
func (b *Binder) checkCleanup(g Group) error {
	if b.runsCleanup {
		return nil
	}
	for _, f := range g.Functions {
		if f.Cleanup != nil && b.state.mapOwners()[f.Device.Address.String()] == "" {
			return &RefusedError{f.Device.Address, "this program does not run the cleanup_command of its rule; " +
				"remove the key, or run the command and set vfio.Config.RunsCleanup"}
		}
	}
	return nil
}

// Bind gives a group to owner. It checks the group against a new scan first. An owner is any nonempty string and can have
// several groups. Repeating the call for the current owner succeeds.
//
// The nodes are [Group.DeviceNodes]. If the host has iommufd, /dev/iommu and each function's file in /dev/vfio/devices
// follow.
//
// Bind returns a [*RefusedError] if the group is unsafe or has another owner, and [ErrInUse] if it is open. After a
// failure the former drivers are restored. If that fails too, owner keeps the group until [Binder.Restore] succeeds.
func (b *Binder) Bind(ctx context.Context, owner string, g Group) (nodes []string, err error) {
	if owner == "" || len(g.Functions) == 0 {
		return nil, errors.New("vfio: Bind needs an owner and at least one function")
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.lock == nil {
		return nil, fs.ErrClosed
	}
	g, members, err := b.host.inspect(g)
	if err != nil {
		return nil, err
	}
	if err := b.followFunctions(); err != nil {
		return nil, err
	}
	if err := cmp.Or(b.checkIdentified(g, members), b.state.checkUnmoved(owner, g), b.checkCleanup(g)); err != nil {
		return nil, err
	}
	earlier, err := b.findBindings(owner, g, members)
	if err != nil {
		return nil, err
	}
	for _, r := range earlier {
		if r.isInEffect(g) {
			return b.host.deviceNodes(g), nil
		}
		if err := b.restore(r); err != nil {
			return nil, err
		}
		if g, _, err = b.host.inspect(g); err != nil { // the drivers have changed
			return nil, err
		}
	}
	if err := b.bind(ctx, owner, g, members); err != nil {
		return nil, err
	}
	return b.host.deviceNodes(g), nil
}

// findBindings returns the bindings that include a member of g's IOMMU group. They must all belong to owner.
func (b *Binder) findBindings(owner string, g Group, members []string) ([]binding, error) {
	var found []binding
	for _, r := range b.state.Bindings {
		if !slices.ContainsFunc(members, r.contains) {
			continue
		}
		if r.Owner != owner {
			return nil, g.refuse(fmt.Sprintf("its IOMMU group still belongs to %q", r.Owner))
		}
		found = append(found, r)
	}
	return found, nil
}

func (b *Binder) bind(ctx context.Context, owner string, g Group, members []string) error {
	functions, err := b.host.plan(g, b.host.newTables())
	if err != nil {
		return err
	}
	if err := b.host.checkIdle(members); err != nil { // the group can be open through an unselected function
		return err
	}
	r := binding{Owner: owner, BootID: b.bootID, Functions: functions}
	if err := b.save(r); err != nil {
		return err
	}
	if err = b.host.bindAll(ctx, functions); err == nil {
		complete := r
		complete.Complete = true
		err = b.save(complete)
	}
	if err != nil {
		return errors.Join(err, b.restore(r))
	}
	return nil
}

// Restore returns the functions of all of owner's groups to their former drivers. If owner has no group, Restore does
// nothing, so a late or repeated call cannot disturb the next owner. A group that is open ([ErrInUse]) or cannot be
// restored keeps its owner; call Restore again later.
//
// Stop the owner's processes first. If one opens the group during the call, the kernel blocks until it is closed.
func (b *Binder) Restore(ctx context.Context, owner string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.lock == nil {
		return fs.ErrClosed
	}
	var errs []error
	for _, r := range b.state.Bindings {
		if r.Owner != owner {
			continue
		}
		if err := ctx.Err(); err != nil {
			return errors.Join(append(errs, err)...)
		}
		errs = append(errs, b.restore(r))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return b.updateState(func(s *state) { delete(s.FormerAddresses, owner) })
}

func (b *Binder) restore(r binding) error {
	var addresses []string
	for _, f := range r.Functions {
		addresses = append(addresses, f.Address)
	}
	if err := b.host.checkIdle(addresses); err != nil {
		return err
	}
	if r.Complete {
		r.Complete = false
		if err := b.save(r); err != nil {
			return err
		}
	}
	if r.BootID == b.bootID { // a reboot has already undone the changes
		if err := b.host.restoreAll(r.Functions); err != nil {
			return err
		}
	}
	return b.updateState(func(s *state) { delete(s.Bindings, r.key()) })
}
