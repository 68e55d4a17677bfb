package evacuation

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
)

// Only drives whose erase is delayed are polled. After an ordinary deletion the delay lasts seconds, so drives that
// have just started waiting are polled most often.
const (
	pollInterval  = 2 * time.Second
	recentFor     = 2 * time.Minute
	recentPerPoll = 32
	olderPerPoll  = 1
	pollWorkers   = 8

	releasedInterval = 5 * time.Second
	backfillInterval = time.Minute
	pruneInterval    = time.Hour
	historyRetention = 30 * 24 * time.Hour
)

// Run does the gate's background work until ctx ends. It polls the drives whose erase is delayed, finds drives that a
// Python API has released, and maintains the assignment history.
//
// The list of delayed drives is kept only in memory. After a restart the conductor notifies the agents, and they
// request their erases again.
func (g *Gate) Run(ctx context.Context) error {
	var tasks sync.WaitGroup
	repeat := func(interval time.Duration, name string, task func(context.Context) error) {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for ctx.Err() == nil {
			if err := task(ctx); err != nil && ctx.Err() == nil {
				g.Log.WarnContext(ctx, "erase gate task failed; will retry", "task", name, "error", err)
			}
			select {
			case <-ctx.Done():
			case <-ticker.C:
			}
		}
	}
	prune := func(ctx context.Context) error {
		return g.Store.PruneAssignments(ctx, time.Now().Add(-historyRetention))
	}
	schedule := func(ctx context.Context) error { return g.scheduleReleased(ctx, &tasks) }
	tasks.Go(func() { repeat(releasedInterval, "find released drives", schedule) })
	tasks.Go(func() { repeat(backfillInterval, "record assignments", g.Store.BackfillAssignments) })
	tasks.Go(func() { repeat(pruneInterval, "prune assignments", prune) })
	repeat(pollInterval, "poll waiting drives", func(ctx context.Context) error {
		var polls errgroup.Group
		polls.SetLimit(pollWorkers)
		for _, device := range g.waiting.takeDue(time.Now()) {
			polls.Go(func() error { return g.pollDrive(ctx, device, &tasks) })
		}
		return polls.Wait()
	})
	tasks.Wait()
	return nil
}

// scheduleReleased schedules the erase of drives whose ARQ a Python API has deleted. That API notifies no other service.
func (g *Gate) scheduleReleased(ctx context.Context, tasks *sync.WaitGroup) error {
	drives, failed := g.Store.ReleasedDrives(ctx)
	for _, d := range drives {
		scheduled, err := g.Store.OweCleanup(ctx, d.UUID)
		if failed = errors.Join(failed, err); err == nil && scheduled {
			g.Log.InfoContext(ctx, "allocated drive has no ARQ; erase scheduled", "device", d.UUID, "host", d.Host)
			tasks.Go(func() { g.Notify(ctx, d.Host, arq.Device{UUID: d.UUID, Type: arq.DeviceTypeNVMe}) })
		}
	}
	return failed
}

// pollDrive rechecks a drive whose erase is delayed. It notifies the agent from a goroutine in tasks, so that a dead
// agent does not delay other drives.
func (g *Gate) pollDrive(ctx context.Context, device string, tasks *sync.WaitGroup) error {
	c, err := g.Store.EraseCandidate(ctx, device)
	_, isRefused := errors.AsType[*cyborg.CleanupError](err)
	_, isGone := errors.AsType[*arq.NotFoundError](err)
	if isRefused || isGone || c.State == nvme.Cleaning {
		g.waiting.remove(device)
		return nil
	}
	if err != nil {
		return err
	}
	r, err := g.decide(ctx, c)
	if err != nil || ctx.Err() != nil {
		return err
	}
	if r.decision != arq.EraseNow {
		g.noteWait(ctx, device, c.Host, r)
		return nil
	}
	g.waiting.remove(device)
	tasks.Go(func() { g.Notify(ctx, c.Host, arq.Device{UUID: device, Type: arq.DeviceTypeNVMe}) })
	return g.Store.SetEraseWait(ctx, device, "", "")
}

// watchList holds the drives whose erase this process has refused. The zero value is empty.
type watchList struct {
	mu     sync.Mutex
	drives map[string]*watch // by device UUID
}

type watch struct {
	reason        string
	since, polled time.Time
}

// add watches a drive and reports whether the reason is new.
func (l *watchList) add(device, reason string, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if w := l.drives[device]; w != nil && w.reason == reason {
		return false
	}
	if l.drives == nil {
		l.drives = map[string]*watch{}
	}
	l.drives[device] = &watch{reason: reason, since: now, polled: now}
	return true
}

func (l *watchList) remove(device string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.drives, device)
}

// takeDue returns the drives to poll now, least recently polled first.
func (l *watchList) takeDue(now time.Time) (due []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	recent, older := recentPerPoll, olderPerPoll
	byLastPoll := func(a, b string) int { return l.drives[a].polled.Compare(l.drives[b].polled) }
	for _, device := range slices.SortedFunc(maps.Keys(l.drives), byLastPoll) {
		w, budget := l.drives[device], &older
		if now.Sub(w.since) < recentFor {
			budget = &recent
		}
		if *budget > 0 {
			*budget--
			w.polled = now
			due = append(due, device)
		}
	}
	return due
}
