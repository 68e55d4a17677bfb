package rpc_test

import (
	"bytes"
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-cyborg/cyborg/rpc"
	"github.com/go-cyborg/cyborg/rpc/memory"
)

// sendTimes makes an unanswered one-minute call and returns the times at which its request was sent.
func sendTimes(t *testing.T, m *rpc.Method[struct{}, string], ofClient time.Duration) (at []time.Duration) {
	t.Helper()

	var first []byte
	start := time.Now()
	bus := &stalledTransport{sends: func(m rpc.Message, done func(error)) {
		if at = append(at, time.Since(start).Truncate(time.Millisecond)); len(at) == 1 {
			first = m.Body
		}

		if !bytes.Equal(first, m.Body) {
			t.Errorf("a copy differs, so a server could not recognise it:\n%s\n%s", first, m.Body)
		}

		checkEqual(t, "time to live", time.Minute-time.Since(start), m.TTL)
		m.Progress.MarkSent()
		done(nil)
	}}

	to := rpc.Remote{Client: rpc.NewClient(bus, rpc.ClientConfig{Repeat: ofClient}), Target: rpc.Target{Topic: "t"}}
	defer closeClient(t, to)

	if _, err := m.Call(t.Context(), to, struct{}{}); err == nil {
		t.Error("a call without an answer succeeded")
	}

	checkEqual(t, "time", time.Minute, time.Since(start))
	return at
}

// TestOnlyIdempotentCallsAreResent checks that an unanswered idempotent call is resent with growing delays, and that
// any other call is sent once.
func TestOnlyIdempotentCallsAreResent(t *testing.T) {
	t.Parallel()

	const s = time.Second
	for name, c := range map[string]struct {
		method   *rpc.Method[struct{}, string]
		ofClient time.Duration
		want     []time.Duration
	}{
		"a read":                     {ping.Idempotent(), 0, []time.Duration{0, 8 * s, 24 * s, 56 * s}},
		"a write":                    {ping, 0, []time.Duration{0}},
		"a write, sooner":            {ping.RepeatAfter(2 * s), 2 * s, []time.Duration{0}},
		"a write, watched":           {ping.Watched(2 * s), 2 * s, []time.Duration{0}},
		"client delay":               {ping.Idempotent(), 20 * s, []time.Duration{0, 20 * s}},
		"method delay":               {ping.Idempotent().RepeatAfter(25 * s), 5 * s, []time.Duration{0, 25 * s}},
		"disabled on the client":     {ping.Idempotent(), -1, []time.Duration{0}},
		"disabled on the method":     {ping.Idempotent().RepeatAfter(-1), 0, []time.Duration{0}},
		"enabled only on the method": {ping.Idempotent().RepeatAfter(30 * s), -1, []time.Duration{0, 30 * s}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				checkEqual(t, "sent at", c.want, sendTimes(t, c.method, c.ofClient))
			})
		})
	}
}

// TestResendDelayStartsWhenRequestIsSent checks that no further copies are queued while the broker is unreachable.
func TestResendDelayStartsWhenRequestIsSent(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		var at []time.Duration
		start := time.Now()
		to := remoteOf(&stalledTransport{sends: func(m rpc.Message, done func(error)) {
			at = append(at, time.Since(start).Truncate(time.Millisecond))
			if len(at) == 1 {
				pause := 30 * time.Second
				time.AfterFunc(pause, func() { m.Progress.MarkSent(); done(nil) })
			}
		}})
		defer closeClient(t, to)

		if _, err := ping.Idempotent().Call(t.Context(), to, struct{}{}); err == nil {
			t.Error("a call without an answer succeeded")
		}

		checkEqual(t, "sent at", []time.Duration{0, 38 * time.Second}, at)
	})
}

// TestHeartbeatsPreventResend checks that a slow watched call is resent only after its server stops sending heartbeats.
func TestHeartbeatsPreventResend(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		bus := newTap()
		to := remoteOf(bus)
		defer closeClient(t, to)

		answer := make(chan string, 1)
		go func() {
			got, err := ping.Idempotent().Watched(6*time.Second).Call(t.Context(), to, struct{}{})
			if err != nil {
				t.Error(err)
			}
			answer <- got
		}()

		r := decodeRequest(t, (<-bus.sent).Body)
		checkEqual(t, "_timeout", "6", string(r.Timeout))

		for range 10 {
			time.Sleep(3 * time.Second)
			bus.deliver(reply(r.MsgID, `"result": null, "failure": null, "ending": false`))
		}

		checkEqual(t, "copies while the server lives", 0, len(bus.sent))
		died := time.Now()
		again := decodeRequest(t, (<-bus.sent).Body)
		checkEqual(t, "noticed after", 6*time.Second, time.Since(died))
		checkEqual(t, "id of the copy", r.UniqueID, again.UniqueID)

		for range 2 { // both servers eventually reply
			bus.deliver(reply(r.MsgID, `"result": "pong", "failure": null, "ending": true`))
		}

		checkEqual(t, "answer", "pong", <-answer)
	})
}

// TestMonitorFailsTheCall checks that a missed heartbeat fails a monitored call, even if the method is idempotent.
func TestMonitorFailsTheCall(t *testing.T) {
	t.Parallel()

	for name, m := range map[string]*rpc.Method[struct{}, string]{"a write": ping, "a read": ping.Idempotent(), "watched": ping.Idempotent().Watched(3 * time.Second)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			synctest.Test(t, func(t *testing.T) {
				bus := newTap()
				to := remoteOf(bus)
				to.Monitor = 6 * time.Second
				defer closeClient(t, to)

				start := time.Now()
				_, err := m.Call(t.Context(), to, struct{}{})
				if late, ok := errors.AsType[*rpc.TimeoutError](err); !ok || late.Reached != "no heartbeat" {
					t.Errorf(`Call() = %v, want a TimeoutError with "no heartbeat"`, err)
				}

				checkEqual(t, "failed after", 6*time.Second, time.Since(start).Truncate(time.Millisecond))
				checkEqual(t, "_timeout", "6", string(decodeRequest(t, (<-bus.sent).Body).Timeout))
				checkEqual(t, "copies", 0, len(bus.sent))
			})
		})
	}
}

// TestLateHeartbeatsAreNotStrayReplies checks that heartbeats that arrive after the caller gave up produce no events.
func TestLateHeartbeatsAreNotStrayReplies(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		var events []rpc.Event
		bus := newTap()
		to := remoteOf(bus)
		to.Client = rpc.NewClient(bus, rpc.ClientConfig{Observe: func(e rpc.Event) { events = append(events, e) }})
		to.Monitor, to.Timeout = 4*time.Second, 5*time.Second
		defer closeClient(t, to)

		r, wait := startCall(t, t.Context(), bus, to)
		if _, err := wait(); err == nil {
			t.Error("a call without an answer succeeded")
		}

		for range 10 {
			bus.deliver(reply(r.MsgID, `"result": null, "failure": null, "ending": false`)).all()
		}

		checkEqual(t, "events", 0, len(events))
		bus.deliver(reply(r.MsgID, `"result": null, "failure": null, "ending": true`)).all()
		checkEqual(t, "events", 1, len(events))
	})
}

// killableBus simulates a killed server by dropping its messages once dead is set.
type killableBus struct {
	*memory.Bus
	dead atomic.Bool
}

func (s *killableBus) Send(ctx context.Context, m rpc.Message, done func(error)) {
	if s.dead.Load() {
		done(nil)
		return
	}
	s.Bus.Send(ctx, m, done)
}

// TestCallSurvivesKilledServer kills a server after it has accepted an idempotent call. Another server must answer the
// call, and each server must run the call at most once.
func TestCallSurvivesKilledServer(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		bus := memory.New()
		var runs atomic.Int32
		serve := func(tr rpc.Transport, takes time.Duration) (accepted chan struct{}, stop func() error) {
			accepted = make(chan struct{}, 10)
			return accepted, serveOn(t, tr, rpc.ServerConfig{Endpoints: []*rpc.Endpoint{endpointWith("ping", func(context.Context) (string, error) {
				runs.Add(1)
				accepted <- struct{}{}
				time.Sleep(takes)
				return "pong", nil
			})}})
		}

		victim := &killableBus{Bus: bus}
		accepted, kill := serve(victim, time.Second)
		to := remoteOf(bus)
		defer closeClient(t, to)

		start, answer := time.Now(), make(chan error, 1)
		go func() { _, err := ping.Idempotent().Call(t.Context(), to, struct{}{}); answer <- err }()
		<-accepted
		victim.dead.Store(true)
		if err := kill(); err != nil {
			t.Error(err)
		}

		serve(bus, 40*time.Second)
		if err := <-answer; err != nil {
			t.Error(err)
		}

		checkEqual(t, "answered after", 48*time.Second, time.Since(start).Truncate(time.Millisecond))
		checkEqual(t, "runs", int32(2), runs.Load())
	})
}
