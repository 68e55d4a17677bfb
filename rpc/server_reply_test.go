package rpc_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-cyborg/cyborg/rpc"
)

// undeliverableIf returns a send function for the fake transport. A message fails as undeliverable if gone returns true
// for its queue.
func undeliverableIf(gone func(queue string) bool) func(rpc.Message) error {
	return func(m rpc.Message) error {
		if gone(m.To.Queue) {
			return &rpc.UndeliverableError{RoutingKey: m.To.Queue}
		}
		return nil
	}
}

// TestReplyToAMissingQueue checks that a reply is retried every 250 ms for a minute and the queue is then ignored for a
// minute. Other requests are not delayed, even with a single worker.
func TestReplyToAMissingQueue(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		bus := newTap()
		bus.sent = make(chan rpc.Message, 1<<14)
		bus.outcome = undeliverableIf(func(queue string) bool { return strings.HasPrefix(queue, "reply_of_dead") })

		var log bytes.Buffer
		var dropped atomic.Int32
		serveOn(t, bus, rpc.ServerConfig{
			Endpoints: pingEndpoints(),
			Workers:   1,
			Logger:    slog.New(slog.NewTextHandler(&log, nil)),
			Observe: func(e rpc.Event) {
				if e.Kind == rpc.EventReplyDropped {
					dropped.Add(1)
				}
			},
		})

		start := time.Now()
		for i := range 50 {
			bus.deliver(rpc.Delivery{Body: request("ping", fmt.Sprintf("dead%d", i), "")})
		}

		bus.deliver(rpc.Delivery{Body: request("ping", "alive", "")})
		for (<-bus.sent).To.Queue != "reply_of_alive" {
		}

		checkEqual(t, "waited", time.Duration(0), time.Since(start))
		time.Sleep(70 * time.Second)
		synctest.Wait()
		checkEqual(t, "dropped", int32(50), dropped.Load())
		checkEqual(t, "log lines", 50, strings.Count(log.String(), "reply dropped"))
		checkEqual(t, "attempts for one", 240, countAttempts(bus, "reply_of_dead7")) // excludes the first attempt, consumed above

		bus.deliver(rpc.Delivery{Body: request("ping", "dead7", `, "_unique_id": "again"`)}) // the same queue within the minute
		time.Sleep(10 * time.Second)
		checkEqual(t, "attempts within the minute", 0, countAttempts(bus, "reply_of_dead7"))
		checkEqual(t, "dropped", int32(51), dropped.Load())
		time.Sleep(time.Minute)
		bus.deliver(rpc.Delivery{Body: request("ping", "dead7", `, "_unique_id": "later"`)})
		time.Sleep(time.Second)
		if countAttempts(bus, "reply_of_dead7") == 0 {
			t.Error("the queue was not tried again after a minute")
		}
	})
}

// TestReplyRetry checks that ReplyRetry limits the retries, while a dead queue is always ignored for one minute.
func TestReplyRetry(t *testing.T) {
	t.Parallel()

	for retry, want := range map[time.Duration]int{5 * time.Second: 21, -1: 1, 2 * time.Minute: 481} {
		synctest.Test(t, func(t *testing.T) {
			bus := newTap()
			bus.outcome = undeliverableIf(func(string) bool { return true })
			serveOn(t, bus, rpc.ServerConfig{Endpoints: pingEndpoints(), ReplyRetry: retry})
			bus.deliver(rpc.Delivery{Body: request("ping", "1", "")})
			time.Sleep(max(retry, 0) + time.Second)
			checkEqual(t, "attempts", want, countAttempts(bus, "reply_of_1"))
			time.Sleep(58 * time.Second)
			bus.deliver(rpc.Delivery{Body: request("ping", "1", `, "_unique_id": "again"`)})
			synctest.Wait()
			checkEqual(t, "attempts within the minute", 0, countAttempts(bus, "reply_of_1"))
			time.Sleep(2 * time.Second)
			bus.deliver(rpc.Delivery{Body: request("ping", "1", `, "_unique_id": "later"`)})
			synctest.Wait()
			checkEqual(t, "attempts after the minute", 1, countAttempts(bus, "reply_of_1"))
		})
	}
}

// countAttempts drains the tap and counts the messages sent to queue.
func countAttempts(bus *tap, queue string) int {
	n := 0
	for {
		select {
		case m := <-bus.sent:
			if m.To.Queue == queue {
				n++
			}
		default:
			return n
		}
	}
}

// TestReplyQueueComesBack checks that a client that reconnects receives its reply.
func TestReplyQueueComesBack(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		bus := newTap()
		back := time.Now().Add(5 * time.Second)
		bus.outcome = undeliverableIf(func(string) bool { return time.Now().Before(back) })
		serveOn(t, bus, rpc.ServerConfig{Endpoints: pingEndpoints(), Observe: func(e rpc.Event) { t.Errorf("event %v", e) }})
		bus.deliver(rpc.Delivery{Body: request("ping", "1", "")})
		time.Sleep(time.Minute)
		checkEqual(t, "attempts", 21, len(bus.sent))
	})
}

// TestLargeRepliesDoNotPileUp checks that the total size of replies awaiting a retry is limited.
func TestLargeRepliesDoNotPileUp(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		bus := newTap()
		bus.outcome = undeliverableIf(func(string) bool { return true })

		var dropped []string
		serveOn(t, bus, rpc.ServerConfig{
			Workers:   1, // so that the events come from one goroutine
			Endpoints: []*rpc.Endpoint{endpointWith("fill", func(context.Context) (string, error) { return strings.Repeat("x", 24<<20), nil })},
			Observe:   func(e rpc.Event) { dropped = append(dropped, e.MessageID) },
		})

		for _, id := range []string{"1", "2", "3"} {
			bus.deliver(rpc.Delivery{Body: request("fill", id, "")})
			synctest.Wait()
		}

		checkEqual(t, "dropped", []string{"3"}, dropped)
		time.Sleep(59 * time.Second)
		checkEqual(t, "dropped within the minute", 1, len(dropped))
	})
}

// TestStopDropsUndeliverableReplies checks that shutdown does not wait for the reply queues of departed clients.
func TestStopDropsUndeliverableReplies(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		bus := newTap()
		bus.outcome = undeliverableIf(func(string) bool { return true })

		stop := serveOn(t, bus, rpc.ServerConfig{Endpoints: []*rpc.Endpoint{endpointWith("ping", func(context.Context) (string, error) {
			time.Sleep(2 * time.Second)
			return "", nil
		})}})

		bus.deliver(rpc.Delivery{Body: request("ping", "1", "")})
		synctest.Wait()
		bus.deliver(rpc.Delivery{Body: request("ping", "2", "")})
		synctest.Wait()
		start := time.Now()
		if err := stop(); err != nil {
			t.Error(err)
		}

		checkEqual(t, "time", 2*time.Second, time.Since(start))
	})
}

// TestOversizedReplyIsReplacedByFailure checks that a reply above the broker's limit is replaced by an error, and only
// once.
func TestOversizedReplyIsReplacedByFailure(t *testing.T) {
	t.Parallel()

	for limit, want := range map[int]struct {
		sent    int
		dropped int
	}{1 << 12: {sent: 2, dropped: 1}, 10: {sent: 2, dropped: 2}} {
		synctest.Test(t, func(t *testing.T) {
			bus := newTap()
			bus.outcome = func(m rpc.Message) error {
				if len(m.Body) <= limit {
					return nil
				}
				return fmt.Errorf("%w: %w", rpc.ErrNacked, &rpc.TooLargeError{Size: len(m.Body), Limit: limit})
			}

			var events []rpc.Event
			serveOn(t, bus, rpc.ServerConfig{
				Endpoints: []*rpc.Endpoint{endpointWith("fill", func(context.Context) (string, error) { return strings.Repeat("x", 1<<13), nil })},
				Observe:   func(e rpc.Event) { events = append(events, e) },
			})

			bus.deliver(rpc.Delivery{Body: request("fill", "1", "")})
			synctest.Wait()
			checkEqual(t, "sent", want.sent, len(bus.sent))
			<-bus.sent
			m := <-bus.sent
			r := decodeReply(t, m)

			checkEqual(t, "queue", "reply_of_1", m.To.Queue)
			checkEqual(t, "resend", true, m.Resend)
			checkEqual(t, "message ID", "1", r.MsgID)
			checkEqual(t, "ending", true, r.Ending)
			if r.Result != nil {
				t.Errorf("result = %s, want none", r.Result)
			}

			for _, word := range []string{`\"class\": \"RuntimeError\"`, `\"module\": \"builtins\"`, "too large", fmt.Sprint(limit)} {
				if !strings.Contains(string(r.Failure), word) {
					t.Errorf("failure %s lacks %s", r.Failure, word)
				}
			}

			checkEqual(t, "events", want.dropped, len(events))

			for _, e := range events {
				if _, ok := errors.AsType[*rpc.TooLargeError](e.Err); !ok || e.Kind != rpc.EventReplyDropped || e.MessageID != "1" {
					t.Errorf("event %+v", e)
				}
			}
		})
	}
}
