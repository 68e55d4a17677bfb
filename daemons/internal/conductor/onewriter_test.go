package conductor_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/conductor"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile"
)

// writeTime is how long the agent of the simulated host takes to program a card.
const writeTime = 10 * time.Minute

// cards is the simulated agent. It completes every call, even if the caller is gone.
type cards struct {
	mdevs
	mu      sync.Mutex
	writers map[string]int // by card
	most    int            // highest number of concurrent writers of one card
	written int
}

func (c *cards) FPGAProgram(ctx context.Context, _ string, args cyborgrpc.FPGAProgramArgs) (bool, error) {
	card := string(args.ControlpathID.CpidInfo)
	c.mu.Lock()
	c.writers[card]++
	c.most = max(c.most, c.writers[card])
	c.written++
	well := c.written%5 != 0
	c.mu.Unlock()
	done := make(chan struct{})
	time.AfterFunc(writeTime, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.writers[card]--
		close(done)
	})
	select {
	case <-done:
		return well, nil
	case <-ctx.Done():
		return false, ctx.Err()
	}
}

func (c *cards) writing(card string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.writers[card] > 0
}

// The simulation runs random binds, unbinds, deletes, sweeps and crashes on two conductors. One conductor's clock is
// ten minutes ahead. The agent takes ten minutes to program a card. A card must never be programmed twice at once, or
// have a guest during programming.
func TestCardNeverHasTwoWriters(t *testing.T) {
	t.Parallel()
	rounds := 1000
	if testing.Short() {
		rounds = 150
	}
	synctest.Test(t, func(t *testing.T) {
		s := newSimulation(t, 1)
		for range rounds {
			s.act(t)
			time.Sleep(s.pause())
			s.look(t)
		}
		time.Sleep(2 * writeTime)
		s.calm(t)
		t.Logf("%d rounds, %s: %d programmings, %d requests left while they ran, %d conductors died, %d steps were released",
			rounds, time.Since(s.began).Round(time.Minute), s.cards.written, s.left, s.died, s.released)
		if s.cards.most != 1 || s.cards.written < rounds/20 || s.left < rounds/100 || s.died == 0 || s.released == 0 && !testing.Short() {
			t.Errorf("at most %d writers of a card, %d programmings, %d requests left, %d conductors died, %d steps released",
				s.cards.most, s.cards.written, s.left, s.died, s.released)
		}
	})
}

// This checks that the simulation can detect the fault.
func TestCardHasTwoWritersWithoutLeases(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSimulation(t, 2)
		s.unmarked = true
		for range 300 {
			s.act(t)
			time.Sleep(time.Second) // let started jobs reach the agent
			s.exec(t, "DELETE FROM quota_usages")
			time.Sleep(s.pause())
			s.look(t)
		}
		time.Sleep(2 * writeTime)
		s.calm(t)
		if s.cards.most < 2 || s.early == 0 {
			t.Errorf("at most %d writers of a card, %d guests on a card that was written", s.cards.most, s.early)
		}
	})
}

// pause returns a random duration below two minutes.
func (s *simulation) pause() time.Duration { return time.Duration(s.random.IntN(120)) * time.Second }

// act performs one random action.
func (s *simulation) act(t *testing.T) {
	t.Helper()
	c := s.conductors[s.random.IntN(2)]
	request := s.requests[s.random.IntN(len(s.requests))]
	switch n := s.random.IntN(20); {
	case n == 0:
		c.die(t)
		s.died++
	case n < 4:
		s.operate(t)
	case s.free[*request]:
		s.bind(t, c, *request)
	default:
		s.leave(t, c, request)
	}
}

func (s *simulation) bind(t *testing.T, c *simulated, request string) {
	t.Helper()
	host, provider, guest := hostname, reconcile.ProviderUUID(crashName(s.random.IntN(simulatedCards))), uuid.NewString()
	err := conductor.ApplyPatch(t.Context(), c.manager, cyborgrpc.ARQApplyPatchArgs{
		Patches:     patches([]string{request}, cyborgrpc.OpAdd),
		ValidFields: map[string]cyborgrpc.ARQFields{request: {Hostname: &host, DeviceRPUUID: &provider, InstanceUUID: &guest}},
	})
	var none *arq.NotFoundError
	if err != nil && !errors.As(err, &none) {
		t.Errorf("bind: %v", err)
	}
}

// leave unbinds or deletes a request through the conductor or like the REST API. It must succeed in any state of the
// card.
func (s *simulation) leave(t *testing.T, c *simulated, request *string) {
	t.Helper()
	if slices.Contains(s.steps(t), *request) {
		s.left++
	}
	var err error
	switch s.random.IntN(3) {
	case 0:
		err = conductor.ApplyPatch(t.Context(), c.manager, cyborgrpc.ARQApplyPatchArgs{Patches: patches([]string{*request}, cyborgrpc.OpRemove)})
	case 1:
		err = conductor.Delete(t.Context(), c.manager, *request)
		*request = s.request(t)
	case 2:
		_, err = c.store.Release(t.Context(), *request, arq.LeaveDelete)
		*request = s.request(t)
	}
	if err != nil {
		t.Errorf("a request does not leave: %v", err)
	}
}

// steps returns the requests whose handle is held by a host operation.
func (s *simulation) steps(t *testing.T) (out []string) {
	t.Helper()
	steps, err := s.conductors[0].store.Steps(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range steps {
		out = append(out, step.Request)
	}
	return out
}

// operate acts as the operator: it releases an operation of unknown outcome once programming has stopped.
func (s *simulation) operate(t *testing.T) {
	t.Helper()
	steps, err := s.conductors[0].store.Steps(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range steps {
		if step.Running || s.cards.writing(s.path[step.Device]) {
			continue
		}
		if _, err := s.conductors[0].store.ReleaseStep(t.Context(), step.Handle.UUID, false); err != nil {
			t.Error(err)
		}
		s.released++
	}
}

// look runs both sweeps and collects the bindable requests. It checks that no guest has a card that is being
// programmed. The last card is exempt, because it has two handles. As in Cyborg 17, such a card can be programmed for
// one handle while a guest uses the other.
func (s *simulation) look(t *testing.T) {
	t.Helper()
	for _, c := range s.conductors {
		if err := c.manager.Sweep(t.Context()); err != nil {
			t.Error(err)
		}
	}
	var ids []string
	for _, id := range s.requests {
		ids = append(ids, *id)
	}
	found, err := s.conductors[0].store.Requests(t.Context(), store.RequestFilter{UUIDs: ids})
	if err != nil {
		t.Fatal(err)
	}
	s.free = map[string]bool{}
	for _, q := range found {
		s.free[q.UUID] = q.State == arq.Initial || q.State == arq.Unbound
		if q.State == arq.Bound && q.DeviceRPUUID != reconcile.ProviderUUID(crashName(simulatedCards-1)) && s.cards.writing(s.path[q.Device.UUID]) {
			s.early++
			if !s.unmarked {
				t.Errorf("request %s is bound to a card that is being written", q.UUID)
			}
		}
	}
}

// calm checks the final state, after all programming: no operation holds a handle, and handles without a request are
// free.
func (s *simulation) calm(t *testing.T) {
	t.Helper()
	for _, c := range s.conductors {
		if err := errors.Join(c.manager.Sweep(t.Context()), c.manager.Close(t.Context())); err != nil {
			t.Error(err)
		}
	}
	s.operate(t)
	have, err := s.conductors[0].store.Inventory(t.Context(), hostname)
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range have.Devices {
		for _, h := range d.Deployables[0].Handles {
			if h.Step != "" || h.InUse != (len(h.ARQs) > 0) {
				t.Errorf("handle %s in the end: %+v", h.UUID, h)
			}
		}
	}
	s.close(t)
}

// The host replies during a database outage. When the database returns, the card is freed and its image recorded
// without an operator.
func TestOperationEndSurvivesDatabaseOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSimulation(t, 3)
		c := s.conductors[0]
		made, err := c.store.CreateARQs(t.Context(), []arq.New{{ProfileID: s.profiles[1]}})
		if err != nil {
			t.Fatal(err)
		}
		s.bind(t, c, made[0].UUID)
		time.Sleep(writeTime - time.Minute)
		if _, err := c.store.Release(t.Context(), made[0].UUID, arq.LeaveDelete); err != nil {
			t.Fatal(err)
		}
		c.dead.Store(true)
		time.Sleep(5 * time.Minute)
		c.dead.Store(false)
		if steps, err := s.conductors[1].store.Steps(t.Context()); err != nil || len(steps) != 1 || steps[0].Running {
			t.Errorf("while the database was away: %+v, %v", steps, err)
		}
		time.Sleep(2 * writeTime)
		have, err := c.store.Inventory(t.Context(), hostname)
		if err != nil {
			t.Fatal(err)
		}
		carries := 0
		for _, d := range have.Devices {
			if p := d.Deployables[0]; p.Held() {
				t.Errorf("held in the end: %+v", p)
			} else if p.BitstreamID != nil && *p.BitstreamID == crashImage {
				carries++
			}
		}
		if carries != 1 {
			t.Errorf("%d cards are known to carry the image", carries)
		}
		s.calm(t)
	})
}
