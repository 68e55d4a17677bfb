package conductor

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/nova"
)

// announceAgain is Nova's default arq_binding_timeout: nobody waits longer for an event.
const announceAgain = 300 * time.Second

// announce tells Nova of the requests resolved lately. Nova drops an event that nobody waits for.
func (m *Manager) announce(ctx context.Context) {
	requests, err := m.cfg.Store.Unnotified(ctx, m.now().Add(-announceAgain))
	if err == nil {
		err = m.tell(ctx, requests)
	}
	if err != nil && ctx.Err() == nil {
		m.log.Warn("events of earlier binds were not sent again", "error", err)
	}
}

// tell sends one notification for each instance. While Nova is not there one attempt is enough, since a silent one
// costs 10 s each: the sweeps send the rest. What it answers for one instance, whose cell may be down, says nothing
// of the others.
func (m *Manager) tell(ctx context.Context, requests []arq.Request) error {
	var failed error
	instances := m.untold.inTurn(byInstance(requests))
	for i, of := range instances {
		err := m.tellOf(ctx, of)
		if err == nil {
			m.log.Info("nova was told of earlier binds", "instance", of[0].InstanceUUID)
			continue
		}
		failed = errors.Join(failed, err)
		if nova.Unavailable(err) {
			m.untold.add(slices.Concat(instances[i+1:]...))
			m.untold.silent(of[0].InstanceUUID)
			break
		}
	}
	return failed
}

// tellOf sends the notification of one instance. One that Nova neither took nor refused is sent again by the sweeps.
func (m *Manager) tellOf(ctx context.Context, requests []arq.Request) error {
	events, err := nova.Events(requests)
	if err != nil {
		return err
	}
	if err := m.cfg.Notifier.Notify(ctx, events); err != nil {
		if !nova.Refused(err) {
			m.untold.add(requests)
		}
		return err
	}
	return nil
}

// tellAgain tells of the requests that Nova has not been told of, as they are committed and as long as somebody may
// wait for it.
func (m *Manager) tellAgain(ctx context.Context) error {
	owed := m.untold.take()
	if len(owed) == 0 {
		return nil
	}
	lately, err := m.cfg.Store.Unnotified(ctx, m.now().Add(-announceAgain))
	if err != nil {
		m.untold.put(owed)
		return err
	}
	return m.tell(ctx, slices.DeleteFunc(lately, func(r arq.Request) bool { return !owed[r.UUID] }))
}

// byInstance groups requests, the groups in the order of their first.
func byInstance(requests []arq.Request) (groups [][]arq.Request) {
	at := map[string]int{}
	for _, r := range requests {
		i, known := at[r.InstanceUUID]
		if !known {
			i = len(groups)
			at[r.InstanceUUID] = i
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], r)
	}
	return groups
}

// untold are the requests whose end Nova could not be told of, by UUID. Its zero value is ready.
type untold struct {
	mu    sync.Mutex
	uuids map[string]bool
	last  string // the instance that Nova last gave no answer for
}

func (u *untold) silent(instance string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.last = instance
}

// inTurn puts the instances first that come after the one without an answer, which may be the only one: its cell hangs.
func (u *untold) inTurn(instances [][]arq.Request) [][]arq.Request {
	u.mu.Lock()
	defer u.mu.Unlock()
	next := slices.IndexFunc(instances, func(of []arq.Request) bool { return of[0].InstanceUUID == u.last }) + 1
	return slices.Concat(instances[next:], instances[:next])
}

func (u *untold) add(requests []arq.Request) {
	more := make(map[string]bool, len(requests))
	for _, r := range requests {
		more[r.UUID] = true
	}
	u.put(more)
}

func (u *untold) put(uuids map[string]bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.uuids == nil {
		u.uuids = map[string]bool{}
	}
	maps.Copy(u.uuids, uuids)
}

func (u *untold) take() map[string]bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	taken := u.uuids
	u.uuids = nil
	return taken
}
