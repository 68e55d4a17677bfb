package agent_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/rpc"
	"github.com/go-cyborg/cyborg/rpc/memory"
)

// killableBus simulates a conductor crash by dropping all messages sent after the kill.
type killableBus struct {
	*memory.Bus
	dead atomic.Bool
}

func (m *killableBus) Send(ctx context.Context, message rpc.Message, done func(error)) {
	if m.dead.Load() {
		done(nil)
		return
	}
	m.Bus.Send(ctx, message, done)
}

// reports records when each host reported. All conductors share it, like a database.
type reports struct {
	mu   sync.Mutex
	at   map[string][]time.Time
	lost int // reports accepted by a conductor that was killed before storing them
}

func (r *reports) losses() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lost
}

// startConductor starts a conductor that takes four seconds per report, and returns a function that kills it.
func (r *reports) startConductor(t *testing.T, bus *memory.Bus) (kill func()) {
	t.Helper()

	life := &killableBus{Bus: bus}
	ep := rpc.NewEndpoint("", "1.0")
	cyborgrpc.ReportData.Handle(ep, func(_ context.Context, a cyborgrpc.ReportDataArgs) (rpc.Null, error) {
		time.Sleep(4 * time.Second)

		r.mu.Lock()
		defer r.mu.Unlock()

		if life.dead.Load() {
			r.lost++
		} else {
			r.at[a.Hostname] = append(r.at[a.Hostname], time.Now())
		}

		return rpc.Null{}, nil
	})

	server, err := rpc.NewServer(life, rpc.ServerConfig{Target: rpc.Target{Topic: cyborgrpc.ConductorTopic, Server: "c"}, Endpoints: []*rpc.Endpoint{ep}})
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- server.Run(ctx) }()

	return func() {
		life.dead.Store(true)
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}
}

// TestReportsSurviveConductorCrashes kills the only conductor mid-report five times in ten minutes and restarts it
// after two seconds. No host may go more than two intervals without a stored report.
func TestReportsSurviveConductorCrashes(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		bus, stored, begin := memory.New(), &reports{at: map[string][]time.Time{}}, time.Now()
		kill := stored.startConductor(t, bus)
		ctx, cancel := context.WithCancel(t.Context())
		var agents sync.WaitGroup
		const hosts = 20

		for i := range hosts {
			agents.Go(func() {
				time.Sleep(time.Duration(i) * agent.DefaultInterval / hosts)
				if err := runAgent(ctx, bus, fmt.Sprintf("compute-%d", i)); err != nil {
					t.Error(err)
				}
			})
		}

		for range 5 {
			time.Sleep(2*time.Minute - 2*time.Second)
			before := stored.losses()
			kill()
			if stored.losses() == before {
				t.Error("a kill hit no report")
			}

			time.Sleep(2 * time.Second)
			kill = stored.startConductor(t, bus)
		}

		time.Sleep(2 * agent.DefaultInterval)
		end := time.Now()
		cancel()
		agents.Wait()
		kill()

		for host, at := range stored.at {
			last := begin
			for _, now := range append(at, end) {
				if pause := now.Sub(last); pause > 2*agent.DefaultInterval {
					t.Errorf("%s was not heard of for %s, from %s on", host, pause, last.Sub(begin))
				}
				last = now
			}
		}

		if len(stored.at) != hosts {
			t.Errorf("%d hosts of %d have reported", len(stored.at), hosts)
		}
	})
}

// runAgent runs an agent with one device until ctx is done.
func runAgent(ctx context.Context, bus *memory.Bus, host string) error {
	remote, err := agent.Connect(bus, agent.ConnectConfig{Cap: rpc.Version{Major: 1}, RouteWait: 5 * time.Second})
	if err != nil {
		return err
	}

	a, err := agent.New(agent.Config{Hostname: host, Drivers: []agent.Driver{&driver{discover: device(unmanaged)}}, Conductor: remote})
	if err != nil {
		return err
	}

	return errors.Join(a.Run(ctx), remote.Close(context.Background()))
}
