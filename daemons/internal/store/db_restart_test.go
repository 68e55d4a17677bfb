package store_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
)

func ownMariaDB(t *testing.T) *testutil.DatabaseServer { return testutil.StartMariaDB(t) }

// absence is the duration of the outage in the last round.
const absence = 30 * time.Second

// TestServerKilledIntegration kills and restarts a private server during concurrent binds, at each stage of a
// transaction. The callers' results must match the rows, no handle may be allocated twice, and the store must keep
// working.
func TestServerKilledIntegration(t *testing.T) {
	t.Parallel()

	for engine, start := range map[string]func(*testing.T) *testutil.DatabaseServer{"mysql": ownMariaDB, "postgres": ownPostgreSQL} {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()

			needs(t, engine)
			server := start(t)
			upgrade(t, connect(t, server.URL))

			var fault atomic.Pointer[func(store.Point)]
			s := opener(server.URL)(t, func(cfg *store.Config) {
				cfg.Fault = func(p store.Point) error {
					if f := fault.Load(); f != nil {
						(*f)(p)
					}
					return nil
				}
			})

			for _, stage := range []store.Stage{store.StageBegin, store.StageRead, store.StageWrite, store.StageCommit, store.StageCommitted} {
				t.Run(string(stage), func(t *testing.T) { killAmongBinds(t, server, s, &fault, stage, 0) })
			}

			t.Run("frozen", func(t *testing.T) { frozen(t, server, s) })
			t.Run("wrong password", func(t *testing.T) { wrongPassword(t, server) })

			if !testing.Short() {
				t.Run("absent", func(t *testing.T) { killAmongBinds(t, server, s, &fault, store.StageWrite, absence) })
			}

			allReturned(t, s)
		})
	}
}

// allReturned waits until no connection is in use, including those still being opened for cancelled callers.
func allReturned(t *testing.T, s *store.Store) {
	t.Helper()

	testutil.Retry(t, 30*time.Second, func() error {
		if n := s.Raw().Stats().InUse; n != 0 {
			return fmt.Errorf("%d connections still in use", n)
		}
		return nil
	})
}

// killAmongBinds kills the server when the binds reach a transaction stage for the 60th time. It restarts the server
// after a delay.
func killAmongBinds(t *testing.T, server *testutil.DatabaseServer, s *store.Store, fault *atomic.Pointer[func(store.Point)], stage store.Stage, away time.Duration) {
	binds := raceBinds(t, s)
	back := make(chan struct{})
	var points atomic.Int32
	down := func(p store.Point) {
		if p.Op == "BeginBind" && p.Stage == stage && points.Add(1) == 60 {
			server.Kill()
			go func() {
				defer close(back)
				time.Sleep(away)
				server.Up()
			}()
		}
	}

	fault.Store(&down)
	defer fault.Store(nil)

	answers, refused := make([]arq.Request, len(binds)), atomic.Int32{}
	var wg sync.WaitGroup
	for i, b := range binds {
		wg.Go(func() { answers[i] = bindUntilAnswered(t, s, b, back, &refused) })
	}

	wg.Wait()
	fault.Store(nil)
	<-back
	t.Logf("%d calls were told that the server is unreachable", refused.Load())
	if away > 0 && refused.Load() == 0 {
		t.Error("the restart went unnoticed")
	}
	wantAnswers(t, s, binds[0].Hostname, answers)
}

// bindUntilAnswered retries a bind while the server is unreachable.
func bindUntilAnswered(t *testing.T, s *store.Store, b arq.Bind, back <-chan struct{}, refused *atomic.Int32) arq.Request {
	for again := false; ; again = true {
		q, err := s.BeginBind(context.Background(), b)
		var none *arq.NotFoundError
		var bad *arq.BadStateError
		var engine *store.Error
		isUnavailable := errors.As(err, &engine) && engine.Kind == store.Unavailable

		switch {
		case err == nil, errors.As(err, &none):
			return q
		case again && errors.As(err, &bad): // the call before was committed
			if q, err = s.Request(context.Background(), b.UUID); err != nil {
				t.Error(err)
			}
			return q
		case isUnavailable && engine.Op == "BeginBind" && strings.HasPrefix(err.Error(), engine.Op+": database not available: "):
			refused.Add(1)
			<-back
		default:
			t.Errorf("bind: %v", err)
			return q
		}
	}
}

// wantAnswers compares the callers' results with the rows.
func wantAnswers(t *testing.T, s *store.Store, host string, answers []arq.Request) {
	t.Helper()

	ctx := context.Background()
	holders := map[string]int64{}
	for _, a := range answers {
		q, err := s.Request(ctx, a.UUID)
		if err != nil {
			t.Errorf("read ARQ %s: %v", a.UUID, err)
			continue
		}
		if q.State != a.State {
			t.Errorf("ARQ %s is stored as %s, but the answer was %s", a.UUID, q.State, a.State)
		}
		if (q.Handle == nil) != (a.Handle == nil) {
			t.Errorf("ARQ %s has handle %+v, but the answer had %+v", a.UUID, q.Handle, a.Handle)
		} else if q.Handle != nil && q.Handle.ID != a.Handle.ID {
			t.Errorf("ARQ %s has handle %d, but the answer had %d", a.UUID, q.Handle.ID, a.Handle.ID)
		}

		if q.State == arq.Bound {
			holders[q.UUID] = q.Handle.ID
		} else if q.State != arq.BindFailed {
			t.Errorf("%s is %s", q.UUID, q.State)
		}
	}

	inv, err := s.Inventory(ctx, host)
	if err != nil {
		t.Fatal(err)
	}

	held := 0
	for _, h := range inv.Devices[0].Deployables[0].Handles {
		if h.InUse != (len(h.ARQs) == 1) || h.InUse && holders[h.ARQs[0]] != h.ID {
			t.Errorf("handle %+v", h)
		}
		if h.InUse {
			held++
		}
	}

	if held != 50 || len(holders) != 50 {
		t.Errorf("%d handles held by %d requests, want 50", held, len(holders))
	}
}

// frozen checks that the caller's deadline ends a call to a hanging server.
func frozen(t *testing.T, server *testutil.DatabaseServer, s *store.Store) {
	binds := raceBinds(t, s)
	server.Signal(syscall.SIGSTOP)
	thaw := sync.OnceFunc(func() { server.Signal(syscall.SIGCONT) })
	defer thaw()

	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()

	ended := make(chan error, 1)
	go func() {
		_, err := s.BeginBind(ctx, binds[0])
		ended <- err
	}()

	select {
	case err := <-ended:
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("frozen server: %v", err)
		}
	case <-time.After(15 * time.Second):
		t.Error("the call goes on after its deadline")
		thaw()
		<-ended
	}

	thaw()
	q, err := s.BeginBind(context.Background(), binds[1])
	if err != nil || q.State != arq.Bound {
		t.Errorf("after the thaw: %s, %v", q.State, err)
	}
}

// wrongPassword checks that a wrong password fails at once and does not appear in the error.
func wrongPassword(t *testing.T, server *testutil.DatabaseServer) {
	var denied *store.Error
	_, err := store.Connect(context.Background(), store.Config{URL: strings.Replace(server.URL, "p%40ss/word", "guessed", 1), Attempts: -1})
	if !errors.As(err, &denied) || denied.Kind != store.Denied {
		t.Errorf("Connect() with a wrong password = %v, want kind Denied", err)
		return
	}

	if strings.Contains(err.Error(), "guessed") {
		t.Errorf("the error shows the password: %v", err)
	}
	if want := "connect: access to the database denied: "; !strings.HasPrefix(err.Error(), want) {
		t.Errorf("error = %q, want prefix %q", err, want)
	}
}

func ownPostgreSQL(t *testing.T) *testutil.DatabaseServer { return testutil.StartPostgreSQL(t) }
