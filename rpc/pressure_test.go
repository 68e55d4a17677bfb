package rpc_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-cyborg/cyborg/rpc"
	"github.com/go-cyborg/cyborg/rpc/internal/wire"
)

// blockedBroker delivers requests but confirms no messages until unblock is called.
type blockedBroker struct {
	*tap
	mu    sync.Mutex
	open  bool
	held  []func(error)
	bytes int
}

func (b *blockedBroker) Send(_ context.Context, m rpc.Message, done func(error)) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.open {
		go done(nil)
		return
	}

	b.bytes += len(m.Body)
	b.held = append(b.held, done)
}

func (b *blockedBroker) unblock() {
	b.mu.Lock()
	b.open = true
	held := b.held
	b.held = nil
	b.mu.Unlock()

	for _, done := range held {
		done(nil)
	}
}

// TestRepliesWaitForTheBroker checks that unsent replies are limited in size. At the limit the server stops accepting
// requests until the broker recovers, and it can still shut down promptly.
func TestRepliesWaitForTheBroker(t *testing.T) {
	t.Parallel()

	for _, unblock := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			bus := &blockedBroker{tap: newTap()}
			var served atomic.Int32
			large := strings.Repeat("x", 1<<20)

			s, err := rpc.NewServer(bus, rpc.ServerConfig{
				Target:    rpc.Target{Topic: "t", Server: "s"},
				Workers:   4,
				Endpoints: []*rpc.Endpoint{endpointWith("large", func(context.Context) (string, error) { served.Add(1); return large, nil })},
			})
			if err != nil {
				t.Fatal(err)
			}

			ctx, stop := context.WithCancel(t.Context())
			ended := make(chan error, 1)
			go func() { ended <- s.Run(ctx) }()

			go func() {
				for i := range 200 {
					select {
					case bus.inbox <- rpc.Delivery{Body: request("large", fmt.Sprint(i), ""), Settle: func(bool) error { return nil }}:
					case <-ctx.Done():
						return
					}
				}
			}()

			time.Sleep(time.Minute)
			synctest.Wait()
			if bus.bytes < 16<<20 || bus.bytes > 33<<20 || served.Load() > 40 {
				t.Errorf("%d requests served, %d MiB held by a broker that takes nothing", served.Load(), bus.bytes>>20)
			}

			if unblock {
				bus.unblock()
				synctest.Wait()
				checkEqual(t, "served", int32(200), served.Load())
			}

			start := time.Now()
			stop()
			if err := <-ended; (err == nil) != unblock {
				t.Errorf("Run() = %v", err)
			}
			if took := time.Since(start); took > 5*time.Second {
				t.Errorf("shutdown took %v", took)
			}

			bus.unblock()
		})
	}
}

// contextAwareTransport, like a real transport, sends nothing once the context is done.
type contextAwareTransport struct{ *tap }

func (p contextAwareTransport) Send(ctx context.Context, m rpc.Message, done func(error)) {
	if ctx.Err() != nil {
		done(ctx.Err())
		return
	}
	p.tap.Send(ctx, m, done)
}

// contextAwareSerializer fails once its context is done.
type contextAwareSerializer struct{ rpc.JSON }

func (s contextAwareSerializer) Serialize(ctx context.Context, v any) (json.RawMessage, error) {
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return s.JSON.Serialize(ctx, v)
}

// TestCancelledHandlersAnswer lets the drain timeout cancel a handler. The handler then returns, and its reply must
// still be sent.
func TestCancelledHandlersAnswer(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		bus := newTap()
		obey := func(ctx context.Context) (string, error) { <-ctx.Done(); return "so far", nil }
		s, err := rpc.NewServer(contextAwareTransport{bus}, rpc.ServerConfig{
			Target:     rpc.Target{Topic: "t", Server: "s"},
			Endpoints:  []*rpc.Endpoint{endpointWith("obey", obey)},
			Drain:      5 * time.Second,
			Serializer: contextAwareSerializer{},
		})
		if err != nil {
			t.Fatal(err)
		}

		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- s.Run(ctx) }()
		bus.deliver(rpc.Delivery{Body: request("obey", "1", "")})
		synctest.Wait()
		stop()
		if err := <-ended; err == nil {
			t.Error("Run() did not report the cancelled request")
		}

		select {
		case m := <-bus.sent:
			checkEqual(t, "answer", `"so far"`, string(decodeReply(t, m).Result))
		default:
			t.Error("no reply was sent")
		}
	})
}

// timeoutInterceptor abandons a call after one second.
func timeoutInterceptor(ctx context.Context, _ rpc.CallInfo, next func(context.Context) error) error {
	done := make(chan error, 1)
	go func() { done <- next(ctx) }()

	select {
	case err := <-done:
		return err
	case <-time.After(time.Second):
		return errors.New("too slow")
	}
}

// TestInterceptorMayReturnBeforeNext checks that client and server interceptors can run next in a goroutine without
// waiting for it.
func TestInterceptorMayReturnBeforeNext(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		bus := newTap()
		release := make(chan struct{})
		serveOn(t, bus, rpc.ServerConfig{
			Interceptors: []rpc.Interceptor{timeoutInterceptor},
			Workers:      1,
			Endpoints: []*rpc.Endpoint{
				endpointWith("slow", func(ctx context.Context) (string, error) { <-release; return rpc.RequestOf(ctx).RequestID, nil }),
				endpointWith("ping", func(context.Context) (string, error) { return "pong", nil }),
			},
		})

		padding := fmt.Sprintf(`, "x": %q`, strings.Repeat("x", 1<<17))
		bus.deliver(rpc.Delivery{Body: request("slow", "1", padding)})
		if decodeReply(t, <-bus.sent).Failure == nil {
			t.Error("the interceptor's error did not reach the caller")
		}

		close(release) // the only worker is free when the handler has ended
		bus.deliver(rpc.Delivery{Body: request("ping", "2", "")})
		checkEqual(t, "answer", `"pong"`, string(decodeReply(t, <-bus.sent).Result))

		to := remoteOf(newTap())
		to.Client = rpc.NewClient(newTap(), rpc.ClientConfig{Interceptors: []rpc.Interceptor{timeoutInterceptor}})
		if got, err := ping.Call(t.Context(), to, struct{}{}); err == nil || got != "" {
			t.Errorf("intercepted call = %q, %v, want an error and no result", got, err)
		}
		closeClient(t, to)
	})
}

// oddError has methods that panic.
type oddError struct{ text *string }

func (e *oddError) Error() string { return *e.text }

// FuzzDispatch sends arbitrary requests to a server with a generated exception table. Each must get a reply, and the
// server must keep running.
func FuzzDispatch(f *testing.F) {
	f.Add(uint8(0), "ping", `"1.0"`, `{}`, "null")
	f.Add(uint8(1), "nothing_here", `"1.0"`, `{}`, "null")
	f.Add(uint8(7), "odd", `"1.0"`, `{"a": 1}`, `"n"`)
	f.Add(uint8(15), "fail", `3`, `[]`, "null")

	rows := []rpc.Exception{
		rpc.MapException("app", "Any", func(err error) map[string]any { return map[string]any{"load": math.NaN()} }, nil),
		rpc.MapException("app", "Panics", func(err error) map[string]any { panic("in the table") }, nil),
		rpc.MapException[*oddError]("app", "Odd", func(*oddError) map[string]any { return map[string]any{"\xff": func() {}} }, nil),
		rpc.MapException("", "", func(err error) map[string]any { return map[string]any{"text": err.Error()} }, nil),
	}

	fail := func(err error) func(context.Context) (string, error) {
		return func(context.Context) (string, error) { return "", err }
	}

	f.Fuzz(func(t *testing.T, table uint8, method, version, args, namespace string) {
		if !json.Valid([]byte(version)) || !json.Valid([]byte(args)) || !json.Valid([]byte(namespace)) {
			t.Skip()
		}

		name, err := json.Marshal(method)
		if err != nil {
			t.Skip()
		}

		synctest.Test(t, func(t *testing.T) {
			var exceptions rpc.Exceptions
			for i, row := range rows {
				if table&(1<<i) != 0 {
					exceptions = append(exceptions, row)
				}
			}

			if table&16 != 0 {
				slices.Reverse(exceptions)
			}

			bus := newTap()
			serveOn(t, bus, rpc.ServerConfig{
				Exceptions: exceptions,
				Endpoints: []*rpc.Endpoint{
					pingEndpoints()[0], endpointWith("odd", fail(&oddError{})), endpointWith("fail", fail(errors.New("no"))), endpointWith("nil", fail((*oddError)(nil))),
				},
			})

			body := fmt.Appendf(nil, `{"method": %s, "args": %s, "version": %s, "namespace": %s, "_msg_id": "1", "_reply_q": "q", "_timeout": null, "_unique_id": "u"}`, name, args, version, namespace)
			for _, b := range [][]byte{body, request("ping", "2", "")} {
				bus.deliver(rpc.Delivery{Body: b})
				var r wire.Reply
				if err := r.Decode((<-bus.sent).Body); err != nil || !r.Ending {
					t.Fatalf("reply to %s: ending %t, error %v, want a valid final reply", b, r.Ending, err)
				}
			}
		})
	})
}
