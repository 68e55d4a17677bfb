package rpc_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-cyborg/cyborg/rpc"
	"github.com/go-cyborg/cyborg/rpc/internal/wire"
)

func TestDuplicateRequestRunsOnce(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		bus := newTap()
		var ran atomic.Int32
		var events []rpc.EventKind
		serveOn(t, bus, rpc.ServerConfig{
			Endpoints: []*rpc.Endpoint{endpointWith("ping", func(context.Context) (string, error) { ran.Add(1); return "", nil })},
			Observe:   func(e rpc.Event) { events = append(events, e.Kind) },
		})

		checkEqual(t, "settled", []bool{true}, bus.deliver(rpc.Delivery{Body: request("ping", "1", "")}).all())
		checkEqual(t, "settled", []bool{true}, bus.deliver(rpc.Delivery{Body: request("ping", "1", "")}).all())
		checkEqual(t, "runs", int32(1), ran.Load())
		checkEqual(t, "events", []rpc.EventKind{rpc.EventDuplicate}, events)

		for range 2 { // requests without a unique id are never duplicates
			bus.deliver(rpc.Delivery{Body: request("ping", "2", `, "_unique_id": null`)})
		}

		synctest.Wait()
		checkEqual(t, "runs", int32(3), ran.Load())
	})
}

// reconnectingTap is a fake transport that lets the test simulate a reconnect.
type reconnectingTap struct {
	*tap
	lose chan struct{}
}

func (b *reconnectingTap) Listen(ctx context.Context, _ rpc.Source, r rpc.Receiver) error {
	r.Listening(true)
	defer r.Listening(false)

	for {
		select {
		case <-b.lose:
			r.Listening(false)
			r.Listening(true)
		case d := <-b.inbox:
			r.Deliver(ctx, d)
		case <-ctx.Done():
			return nil
		}
	}
}

// TestRepeatedRequestGetsItsAnswer checks that a duplicate request after a reconnect gets the cached reply and is not
// run again. Without a reconnect, or while the request is running, it gets no reply, as in Python.
func TestRepeatedRequestGetsItsAnswer(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		bus := &reconnectingTap{tap: newTap(), lose: make(chan struct{})}
		var ran atomic.Int32
		serveOn(t, bus, rpc.ServerConfig{Endpoints: []*rpc.Endpoint{endpointWith("ping", func(context.Context) (string, error) {
			ran.Add(1)
			time.Sleep(time.Second)
			return "pong", nil
		})}})

		body := request("ping", "1", "")
		deliver := func(when string, want int) {
			t.Helper()
			checkEqual(t, "settled "+when, []bool{true}, bus.deliver(rpc.Delivery{Body: body}).all())
			checkEqual(t, "answers "+when, want, len(bus.sent))
		}

		deliver("at first", 0)
		bus.lose <- struct{}{}
		deliver("while it runs", 0)
		time.Sleep(2 * time.Second)
		deliver("without a loss since", 1)
		bus.lose <- struct{}{}
		deliver("after a loss", 2)

		first, again := <-bus.sent, <-bus.sent
		if first.To != again.To {
			t.Errorf("the repeated reply went to %v, want %v", again.To, first.To)
		}
		if !bytes.Equal(first.Body, again.Body) {
			t.Errorf("repeated reply = %s, want %s", again.Body, first.Body)
		}
		checkEqual(t, "resend", true, again.Resend)

		checkEqual(t, "runs", int32(1), ran.Load())
		body = request("ping", "2", `, "_unique_id": null`)
		deliver("without an id", 0)
		bus.lose <- struct{}{}
		deliver("without an id", 0)
		time.Sleep(2 * time.Second)
		checkEqual(t, "answers without an id", 2, len(bus.sent))
	})
}

// TestNotRunUnlessAcknowledged checks that a request does not run if its acknowledgement fails, and that its redelivery
// is not treated as a duplicate.
func TestNotRunUnlessAcknowledged(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		bus := newTap()
		var ran atomic.Int32
		serveOn(t, bus, rpc.ServerConfig{
			Workers:   1,
			Endpoints: []*rpc.Endpoint{endpointWith("ping", func(context.Context) (string, error) { ran.Add(1); return "", nil })},
		})

		for range 3 {
			bus.inbox <- rpc.Delivery{Body: request("ping", "1", ""), Settle: func(bool) error { return errors.New("connection lost") }}
		}

		synctest.Wait()
		checkEqual(t, "runs", int32(0), ran.Load())
		bus.deliver(rpc.Delivery{Body: request("ping", "1", "")})
		synctest.Wait()
		checkEqual(t, "runs", int32(1), ran.Load())
	})
}

// TestRequestExpiresWhileWorkersAreBusy checks that no request is accepted while all workers are busy, and that an
// expired request is dropped.
func TestRequestExpiresWhileWorkersAreBusy(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		bus := newTap()
		var events []rpc.EventKind
		serveOn(t, bus, rpc.ServerConfig{
			Workers: 1,
			Endpoints: []*rpc.Endpoint{endpointWith("ping", func(context.Context) (string, error) {
				time.Sleep(10 * time.Second)
				return "", nil
			})},
			Observe: func(e rpc.Event) { events = append(events, e.Kind) },
		})

		bus.deliver(rpc.Delivery{Body: request("ping", "1", "")})
		waiting := bus.deliver(rpc.Delivery{Body: request("ping", "2", ""), TTL: 5 * time.Second})
		time.Sleep(9 * time.Second)
		checkEqual(t, "settled", 0, len(waiting.all()))
		time.Sleep(2 * time.Second)
		synctest.Wait()
		checkEqual(t, "settled", []bool{true}, waiting.all())
		checkEqual(t, "events", []rpc.EventKind{rpc.EventExpired}, events)
		checkEqual(t, "reply", "1", decodeReply(t, <-bus.sent).MsgID)
		if len(bus.sent) != 0 {
			t.Error("an expired request was answered")
		}
	})
}

// TestMalformedRequestIsRejected checks that a malformed request is rejected, with an error reply if its sender is
// known.
func TestMalformedRequestIsRejected(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		bus := newTap()
		var events []rpc.EventKind
		var log bytes.Buffer

		serveOn(t, bus, rpc.ServerConfig{
			Endpoints: pingEndpoints(),
			Observe:   func(e rpc.Event) { events = append(events, e.Kind) },
			Logger:    slog.New(slog.NewTextHandler(&log, nil)),
		})

		checkEqual(t, "settled", []bool{false}, bus.deliver(rpc.Delivery{Body: []byte("garbage")}).all())
		checkEqual(t, "settled", []bool{false}, bus.deliver(rpc.Delivery{Body: request("ping", "1", ""), Invalid: errors.New("content type")}).all())
		m := <-bus.sent
		checkEqual(t, "address", rpc.Address{Queue: "reply_of_1"}, m.To)
		var f wire.Failure
		if err := f.Decode(decodeReply(t, m).Failure); err != nil || f.Class != "ValueError" || !strings.Contains(f.Message, "content type") {
			t.Errorf("decoded failure = %+v, %v, want a ValueError about the content type", f, err)
		}

		checkEqual(t, "events", []rpc.EventKind{rpc.EventRejected, rpc.EventRejected}, events)
		checkEqual(t, "log lines", 2, strings.Count(log.String(), "rejecting malformed rpc request"))
		if len(bus.sent) != 0 {
			t.Error("garbage was answered")
		}
	})
}
