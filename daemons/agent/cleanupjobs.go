package agent

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"sync"

	"github.com/go-cyborg/cyborg/internal/statedir"
	"github.com/go-cyborg/cyborg/reconcile"
)

// cleanupJobs tracks the devices that need cleanup. The zero value starts no jobs.
type cleanupJobs struct {
	mu      sync.Mutex
	spawn   func(job func(context.Context)) // nil unless the agent is running
	running map[string]bool                 // by device UUID; false for a job that has finished
	owners  map[string]Driver               // driver that cleans each device, by device UUID
	status  map[deviceKey]string            // last status of each device, kept to avoid repeated log messages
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

// startPendingCleanup records a stored device's driver and, for a [Cleaner], starts the cleanup if it is due.
func (a *Agent) startPendingCleanup(owner Driver, row *reconcile.Device) {
	c := &a.cleanups
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.spawn == nil {
		return
	}
	c.owners[row.UUID] = owner
	job := a.newCleanupJob(owner, row)
	if _, exists := c.running[row.UUID]; exists || job == nil {
		return
	}
	c.running[row.UUID] = true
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

// newCleanupJob returns nil if the agent has nothing to do for the device.
func (a *Agent) newCleanupJob(owner Driver, row *reconcile.Device) *cleanupJob {
	conductor, canRecord := a.cfg.Conductor.(CleanupConductor)
	isDue := row.State == reconcile.StatePendingCleaning || row.State == reconcile.StateCleaning
	if !canRecord || !isDue || !isCleaner(owner) {
		return nil
	}
	cleaner, _ := owner.(Cleaner)
	address := deviceKeyOf(row.ControlPath.Info).pci
	job := &cleanupJob{
		cleaner: cleaner, conductor: conductor.Cleanups(), target: CleanupTarget{UUID: row.UUID, Address: address},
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
