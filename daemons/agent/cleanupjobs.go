package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"sync"

	"github.com/go-cyborg/cyborg/daemons/agent/internal/ledger"
	"github.com/go-cyborg/cyborg/internal/statedir"
	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/nvme/pool"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
)

// cleanupJobs tracks the devices that need cleanup. The zero value starts no jobs.
type cleanupJobs struct {
	mu      sync.Mutex
	spawn   func(job func(context.Context)) // nil unless the agent is running
	running map[string]bool                 // by device UUID; false for a job that has finished
	owners  map[string]Driver               // driver that cleans each device, by device UUID
	status  map[deviceKey]string            // last status of each device, kept to avoid repeated log messages

	custody *custodyStore  // nil until the agent runs
	reader  *ledger.Reader // used only by reports
}

// startCleaners lets cleanup jobs run until ctx is done. wait blocks until all have returned.
func (a *Agent) startCleaners(ctx context.Context) (wait func(), err error) {
	var lock io.Closer
	if a.cfg.StateDir != "" && slices.ContainsFunc(a.cfg.Drivers, isCleaner) {
		if err = os.MkdirAll(a.cfg.StateDir, 0o700); err == nil {
			lock, err = statedir.Lock(a.cfg.StateDir) // two agents must not resume the same attempt
		}
		if err != nil {
			return nil, &ConfigError{Err: fmt.Errorf("open the cleanup state directory: %w", err)}
		}
	}
	var jobs sync.WaitGroup
	c := &a.cleanups
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running, c.owners = map[string]bool{}, map[string]Driver{}
	c.custody, c.reader = &custodyStore{dir: a.cfg.StateDir}, &ledger.Reader{Records: a.conductorLedger().Records, Log: a.log}
	c.spawn = func(job func(context.Context)) { jobs.Go(func() { job(ctx) }) }
	return func() {
		c.mu.Lock()
		c.spawn = nil
		c.mu.Unlock()
		jobs.Wait()
		if lock != nil {
			_ = lock.Close() // nothing was written
		}
	}, nil
}

// conductorLedger leaves out the methods that the configured conductor lacks.
func (a *Agent) conductorLedger() (l ledger.Conductor) {
	if conductor, ok := a.cfg.Conductor.(CleanupConductor); ok {
		l.Cleanups = conductor.Cleanups()
	}
	if conductor, ok := a.cfg.Conductor.(OwnerConductor); ok {
		l.Records, l.Owners = conductor.DriveRecords(), conductor.OwnerChecks()
	}
	return l
}

// readLedger returns the entries of the stored devices that a [Cleaner] has reported.
func (a *Agent) readLedger(ctx context.Context, have *reconcile.Inventory, found *discovery) pool.Snapshot {
	a.cleanups.mu.Lock()
	reader := a.cleanups.reader
	a.cleanups.mu.Unlock()
	if have == nil || reader == nil || !slices.ContainsFunc(a.cfg.Drivers, isCleaner) {
		return pool.Snapshot{}
	}
	archive, status := reader.Read(ctx, cmp.Or(have.Host, a.hostname()))
	snapshot := pool.Snapshot{Entries: map[pci.Address]pool.Entry{}, Archive: status}
	for key, row := range indexDevices(have) {
		if key.text == "" && isCleaner(found.owners[key]) {
			snapshot.Entries[key.pci] = ledger.NewEntry(row, archive)
			if status == pool.ArchiveIncluded && !slices.ContainsFunc(archive, func(d cyborg.StoredDrive) bool { return d.Device == row.UUID }) {
				snapshot.Archive = pool.ArchiveAbsent // older conductors list only NVMe drives
			}
		}
	}
	return snapshot
}

// advanceCleanup records a stored device's driver. For a [Cleaner], it then applies the rule of [pool.Custody] and starts
// the cleanup if it is due. After an error the report must not be sent, because it could publish a dirty device.
func (a *Agent) advanceCleanup(ctx context.Context, owner Driver, row *reconcile.Device, snapshot pool.Snapshot) error {
	conductor, address := a.conductorLedger(), deviceKeyOf(row.ControlPath.Info).pci
	store := a.cleanups.noteDriver(row.UUID, owner)
	entry, isListed := snapshot.Entries[address]
	if store == nil || !isListed || conductor.Cleanups.Begin == nil {
		return nil
	}
	switch record := store.read(address); { // the conductor may have an owner that this host has lost
	case snapshot.Archive == pool.ArchiveFailing && !entry.State.InService() && record.IsPartial:
		if a.cleanups.noteStatus(deviceKey{pci: address}, "on hold") {
			a.log.Warn("cleanup is on hold: this host has no complete record of the device's owners, and the conductor's copy is unreadable",
				"device", row.UUID, "remedy", `fix the error in the warning "reading drive records from the conductor failed"`)
		}
		return nil
	case snapshot.Archive != pool.ArchiveUnreachable, entry.State == nvme.Allocated:
	case entry.State != nvme.Available:
		return nil
	case record.IsPartial && record.IsClean():
		return errors.New("cannot read the device's owners from the conductor, and this host has no complete record of them")
	}
	custody, err := store.observe(address, entry, snapshot.Archive)
	if err != nil {
		return err
	}
	if snapshot.Archive == pool.ArchiveIncluded {
		archiveCustody(ctx, conductor, entry, custody, a.log)
	}
	switch {
	case entry.State == nvme.Available && !entry.HasOwner && !custody.IsClean():
		a.requestResync()
		return conductor.MarkDirty(ctx, row.UUID, "its agent has recorded no cleanup since its last owner")
	case entry.State == nvme.PendingCleaning || entry.State == nvme.Cleaning:
		job := a.newCleanupJob(owner, row)
		job.conductor, job.store, job.custody, job.snapshot = conductor, store, custody, snapshot
		a.startCleanupJob(job)
	}
	return nil
}

// noteUnstored records that the database lacks a [Cleaner]'s device, so that its new row does not look like a release.
func (a *Agent) noteUnstored(key deviceKey) error {
	if a.cleanups.noteStatus(key, "new") {
		a.requestResync() // this report stores the device, and the next one starts its cleanup
	}
	a.cleanups.mu.Lock()
	store := a.cleanups.custody
	a.cleanups.mu.Unlock()
	if store == nil {
		return nil
	}
	_, err := store.observe(key.pci, pool.Entry{}, pool.ArchiveAbsent)
	return err
}

// noteDriver records which driver cleans a device. It returns nil if the agent is not running.
func (c *cleanupJobs) noteDriver(device string, owner Driver) *custodyStore {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.spawn == nil {
		return nil
	}
	c.owners[device] = owner
	return c.custody
}

func (a *Agent) startCleanupJob(job *cleanupJob) {
	c := &a.cleanups
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, exists := c.running[job.target.UUID]; exists || c.spawn == nil {
		return
	}
	c.running[job.target.UUID] = true
	c.spawn(func(ctx context.Context) {
		err := job.run(ctx)
		c.mu.Lock()
		c.running[job.target.UUID] = false
		c.mu.Unlock()
		isNew := c.noteStatus(deviceKey{pci: job.target.Address}, fmt.Sprint(err))
		if err == nil {
			a.requestResync() // the next report publishes the device
		} else if isNew && ctx.Err() == nil {
			job.log.Warn("device cleanup postponed", "reason", err)
		}
	})
}

func (a *Agent) newCleanupJob(owner Driver, row *reconcile.Device) *cleanupJob {
	cleaner, _ := owner.(Cleaner)
	address := deviceKeyOf(row.ControlPath.Info).pci
	job := &cleanupJob{
		cleaner: cleaner, target: CleanupTarget{UUID: row.UUID, Address: address},
		isResumed: row.State == reconcile.StateCleaning, stateDir: a.cfg.StateDir, sysfs: cmp.Or(a.cfg.Sysfs, "/sys"),
		log: a.log.With("driver", owner.Name(), "device", row.UUID, "address", address.String()),
	}
	job.functions = append(job.functions, address)
	for _, p := range row.Deployables {
		for _, h := range p.Handles {
			if key := deviceKeyOf(h.Info); key.text == "" && key.pci != address {
				job.functions = append(job.functions, key.pci)
			}
		}
	}
	return job
}

// removeFinished forgets finished jobs, so that their devices can get new ones. Call it before reading the inventory.
// Otherwise a new job could act on a state that was read before the previous job finished.
func (c *cleanupJobs) removeFinished() {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.running, func(_ string, isRunning bool) bool { return !isRunning })
}

// findOwner returns the driver that cleans a device, or nil.
func (c *cleanupJobs) findOwner(device string) Driver {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.owners[device]
}

// noteStatus records a device's status and reports whether it changed.
func (c *cleanupJobs) noteStatus(key deviceKey, status string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.status == nil {
		c.status = map[deviceKey]string{}
	}
	previous := c.status[key]
	c.status[key] = status
	return previous != status
}
