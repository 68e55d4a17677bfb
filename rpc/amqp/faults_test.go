//go:build unix

package amqp_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/go-cyborg/cyborg/internal/testserver"
	"github.com/go-cyborg/cyborg/rpc"
	"github.com/go-cyborg/cyborg/rpc/amqp"
)

type echoArgs struct {
	Nonce string `json:"nonce"`
	Delay int    `json:"delay"` // milliseconds the handler takes
}

var (
	echo     = rpc.NewMethod[echoArgs, string]("echo", "1.0").Idempotent()
	echoOnce = rpc.NewMethod[echoArgs, string]("echo_once", "1.0")
)

const (
	faultTopic    = "T"
	faultServer   = "H"
	faultExchange = "faults"
	callTimeout   = 20 * time.Second
	heartbeat     = 4 * time.Second
)

// rig holds a client and a server. Each has its own transport and reaches the broker through a TCP proxy.
type rig struct {
	t      *testing.T
	node   *node
	relay  *testserver.Relay
	client *rpc.Client
	remote rpc.Remote
	ready  atomic.Int32
	stop   func()
}

func newRig(t *testing.T, n *node, routeWait time.Duration, hosts ...string) *rig {
	t.Helper()

	r := &rig{t: t, node: n, relay: testserver.NewRelay(t, n.address())}
	if len(hosts) == 0 {
		hosts = []string{r.relay.Address()}
	}

	open := func() *amqp.Transport {
		tr, err := amqp.Open(amqp.Config{
			URL:             n.transportURL(append([]string(nil), hosts...)...),
			ControlExchange: faultExchange,
			OpTimeout:       3 * time.Second,
			Tick:            2 * time.Second,
			Options:         amqp.Options{Heartbeat: heartbeat, RetryInterval: time.Second},
		})
		if err != nil {
			t.Fatal(err)
		}

		return tr
	}

	clientSide, serverSide := open(), open()
	r.client = rpc.NewClient(clientSide, rpc.ClientConfig{RouteWait: routeWait})
	r.remote = rpc.Remote{Client: r.client, Target: rpc.Target{Topic: faultTopic}, Timeout: callTimeout}

	ep := rpc.NewEndpoint("", "1.0")
	for _, m := range []*rpc.Method[echoArgs, string]{echo, echoOnce} {
		m.Handle(ep, func(ctx context.Context, a echoArgs) (string, error) {
			select {
			case <-time.After(time.Duration(a.Delay) * time.Millisecond):
			case <-ctx.Done():
			}
			return a.Nonce, nil
		})
	}

	server, err := rpc.NewServer(serverSide, rpc.ServerConfig{
		Target:    rpc.Target{Topic: faultTopic, Server: faultServer},
		Endpoints: []*rpc.Endpoint{ep},
		Workers:   256,
		Ready: func(up bool) {
			if up {
				r.ready.Add(1)
			}
		},
	})
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- server.Run(ctx) }()

	r.stop = sync.OnceFunc(func() {
		closing, done := context.WithTimeout(context.Background(), 30*time.Second)
		defer done()

		if err := r.client.Close(closing); err != nil {
			t.Errorf("close client: %v", err)
		}

		cancel()
		if err := <-ended; err != nil {
			t.Errorf("server: %v", err)
		}

		for _, tr := range []*amqp.Transport{clientSide, serverSide} {
			if err := tr.Close(closing); err != nil {
				t.Errorf("close transport: %v", err)
			}
		}

		r.relay.Close()
	})
	t.Cleanup(r.stop)

	waitUntil(t, 20*time.Second, "the server to listen", func() bool { return r.ready.Load() > 0 })
	r.mustCall()
	return r
}

// mustCall makes one call that has to succeed.
func (r *rig) mustCall() {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	if got, err := echo.Call(ctx, r.remote, echoArgs{Nonce: "now"}); err != nil || got != "now" {
		r.t.Errorf("call: %q, %v", got, err)
	}
}

// outcome counts the results of the calls in one load run.
type outcome struct {
	calls                                                int64
	ok, timeout, undeliverable, other, wrong, late, slow atomic.Int64 // slow counts undeliverable calls that took over a second
	first                                                sync.Map
}

func (o *outcome) String() string {
	var others []string
	o.first.Range(func(k, _ any) bool { others = append(others, k.(string)); return true })
	return fmt.Sprintf("ok %d, timeout %d, undeliverable %d (%d slowly), other %d, wrong %d, late %d %s",
		o.ok.Load(), o.timeout.Load(), o.undeliverable.Load(), o.slow.Load(), o.other.Load(), o.wrong.Load(), o.late.Load(), strings.Join(others, "; "))
}

// runLoad starts 1,000 calls (100 with -short) over 1.5 s, injects the fault meanwhile and waits for all calls.
func (r *rig) runLoad(m *rpc.Method[echoArgs, string], fault func()) *outcome {
	calls := 1000
	if testing.Short() {
		calls = 100
	}

	o := &outcome{calls: int64(calls)}
	var wg sync.WaitGroup
	started := make(chan struct{})

	for i := range calls {
		wg.Go(func() {
			time.Sleep(time.Duration(i) * 1500 * time.Millisecond / time.Duration(calls))
			if i == calls/3 {
				close(started)
			}
			r.callAndCount(m, o, i)
		})
	}

	<-started
	fault()
	wg.Wait()
	return o
}

func (r *rig) callAndCount(m *rpc.Method[echoArgs, string], o *outcome, i int) {
	nonce, begin := fmt.Sprintf("nonce-%d", i), time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()

	got, err := m.Call(ctx, r.remote, echoArgs{Nonce: nonce, Delay: i * 7 % 400})
	took := time.Since(begin)
	if took > callTimeout+time.Second {
		o.late.Add(1)
	}

	switch {
	case err == nil && got == nonce:
		o.ok.Add(1)
	case err == nil:
		o.wrong.Add(1)
	case errors.Is(err, rpc.ErrUndeliverable):
		o.undeliverable.Add(1)
		if took > time.Second {
			o.slow.Add(1)
		}
	case errors.Is(err, context.DeadlineExceeded):
		o.timeout.Add(1)
		o.first.Store(err.Error()[strings.LastIndex(err.Error(), ":")+1:], true)
	default:
		o.other.Add(1)
		o.first.Store(err.Error(), true)
	}
}

// fault describes one injected fault and the call failures that it may cause.
type fault struct {
	name    string
	breakIt func(t *testing.T, r *rig)
	// losesQueues means that the fault deletes queues or exchanges. Calls may then fail immediately as undeliverable. A
	// few may time out because they were already queued or unconfirmed.
	losesQueues bool
	// maxFailedPercent is the percentage of non-idempotent calls that may fail because they were unconfirmed or lost.
	maxFailedPercent int64
	// routeWait is the client's RouteWait. A stopped broker loses its queues, and the server needs two or three
	// attempts to reconnect.
	routeWait time.Duration
}

func faults() []fault {
	return []fault{
		{
			name:             "all connections closed three times",
			maxFailedPercent: 10,
			breakIt: func(_ *testing.T, r *rig) {
				for range 3 {
					r.node.ctl("close_all_connections", "test")
					time.Sleep(300 * time.Millisecond)
				}
			},
		},
		{
			name:             "broker application stopped and started",
			maxFailedPercent: 20,
			routeWait:        15 * time.Second,
			breakIt: func(_ *testing.T, r *rig) {
				r.node.ctl("stop_app")
				time.Sleep(time.Second)
				r.node.ctl("start_app")
			},
		},
		{
			name:        "reply queue deleted",
			losesQueues: true,
			breakIt: func(_ *testing.T, r *rig) {
				for _, q := range r.node.queues("reply_") {
					r.node.ctl("delete_queue", q)
				}
			},
		},
		{
			name:        "server queues deleted",
			losesQueues: true,
			breakIt: func(_ *testing.T, r *rig) {
				for _, q := range []string{faultTopic, faultTopic + "." + faultServer} {
					r.node.ctl("delete_queue", q)
				}
			},
		},
		{
			name:        "exchange deleted",
			losesQueues: true,
			breakIt: func(_ *testing.T, r *rig) {
				r.node.withChannel(func(ch *amqp091.Channel) error { return ch.ExchangeDelete(faultExchange, false, false) })
			},
		},
		{
			name:             "TCP cut five times",
			maxFailedPercent: 20,
			breakIt: func(_ *testing.T, r *rig) {
				for range 5 {
					r.relay.Cut()
					time.Sleep(250 * time.Millisecond)
				}
			},
		},
		{
			name:             "network frozen for 12 s",
			maxFailedPercent: 75,
			breakIt: func(_ *testing.T, r *rig) {
				r.relay.Freeze()
				time.Sleep(12 * time.Second)
				r.relay.Thaw()
			},
		},
		{
			name: "memory alarm",
			breakIt: func(_ *testing.T, r *rig) {
				r.node.ctl("set_vm_memory_high_watermark", "0.0000001")
				time.Sleep(3 * time.Second)
				r.node.ctl("set_vm_memory_high_watermark", "0.4")
			},
		},
	}
}

func TestIntegrationFaults(t *testing.T) {
	n := startNode(t)
	for _, f := range faults() {
		t.Run(f.name, func(t *testing.T) {
			n.t = t
			before, goroutines := "", 0

			methods := []*rpc.Method[echoArgs, string]{echo, echoOnce}
			if testing.Short() {
				methods = methods[:1]
			}

			for _, m := range methods {
				n.checkNoLeaks(t, &before, &goroutines)
				r := newRig(t, n, f.routeWait)
				o := r.runLoad(m, func() { f.breakIt(t, r) })
				fmt.Printf("faults: %s, %s: %s\n", f.name, m.Name(), o)
				f.checkOutcome(t, m, o)
				r.checkRecovery(f.losesQueues)
				r.stop()
				n.checkNoLeaks(t, &before, &goroutines)
			}
		})
	}
}

func (f fault) checkOutcome(t *testing.T, m *rpc.Method[echoArgs, string], o *outcome) {
	t.Helper()

	if o.late.Load() > 0 || o.wrong.Load() > 0 || o.other.Load() > 0 {
		t.Errorf("calls of %s: %s, want no late or wrong results and no other errors", m.Name(), o)
	}

	allowed := int64(0)
	if m == echoOnce {
		allowed = o.calls * f.maxFailedPercent / 100
	}
	if !f.losesQueues && o.timeout.Load()+o.undeliverable.Load() > allowed {
		t.Errorf("more than %d calls failed: %s", allowed, o)
	}

	share := int64(100)
	if m != echo {
		// Calls that were unconfirmed when the broker closed the channel have an unknown outcome, so they wait until
		// their timeout. A busy machine writes more of them before it notices the close.
		share = 10
	}

	if f.losesQueues && (o.slow.Load() > 0 || o.timeout.Load() > max(2, o.calls/share)) {
		t.Errorf("calls did not fail at once: %s", o)
	}
}

// checkRecovery checks that calls work again. If patient is set, it first waits for deleted bindings to be redeclared.
func (r *rig) checkRecovery(patient bool) {
	r.t.Helper()
	if patient {
		r.answersWithin(10 * time.Second)
	}
	r.mustCall()
}

// answersWithin waits for the first call that succeeds.
func (r *rig) answersWithin(limit time.Duration) {
	r.t.Helper()

	waitUntil(r.t, limit, "calls to work again", func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		_, err := echo.Call(ctx, r.remote, echoArgs{Nonce: "again"})
		return err == nil
	})
}

// checkNoLeaks compares broker resources and the goroutine count with a baseline, which the first call records.
func (n *node) checkNoLeaks(t *testing.T, before *string, goroutines *int) {
	t.Helper()

	forget := func(lists string) string { // as in oslo.messaging, shared queues remain after their consumers stop
		var kept []string
		for line := range strings.Lines(lists) {
			if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "list_queues "+faultTopic) {
				kept = append(kept, line)
			}
		}
		return strings.Join(kept, "\n")
	}

	if *goroutines == 0 {
		*before, *goroutines = forget(n.listResources()), runtime.NumGoroutine()
		return
	}

	var now string
	count := 0
	deadline := time.Now().Add(15 * time.Second)

	for {
		now, count = forget(n.listResources()), runtime.NumGoroutine()
		if now == *before && count <= *goroutines+2 || time.Now().After(deadline) {
			break
		}
	}

	if now != *before {
		t.Errorf("the broker holds\n%s\nbefore it held\n%s", now, *before)
	}
	if count > *goroutines+2 {
		buf := make([]byte, 1<<20)
		t.Errorf("%d goroutines, before %d\n%s", count, *goroutines, buf[:runtime.Stack(buf, true)])
	}
}

// withPrivateNode runs test on its own broker node and checks for leaked broker resources and goroutines.
func withPrivateNode(t *testing.T, test func(n *node)) {
	n := startNode(t)
	before, goroutines := "", 0
	n.checkNoLeaks(t, &before, &goroutines)
	test(n)
	n.checkNoLeaks(t, &before, &goroutines)
}

func TestIntegrationTwoHostsFirstDown(t *testing.T) {
	withPrivateNode(t, func(n *node) {
		dead := fmt.Sprintf("127.0.0.1:%d", testserver.FreePort(t))
		for range 3 { // each of the four connections picks its first host at random
			r := newRig(t, n, 0, dead, n.address())
			r.mustCall()
			r.stop()
		}
	})
}

func TestIntegrationLargeMessage(t *testing.T) {
	withPrivateNode(t, func(n *node) {
		r := newRig(t, n, 0)
		ctx, cancel := context.WithTimeout(t.Context(), callTimeout)
		defer cancel()

		nonce := strings.Repeat("0123456789abcdef", 1<<20)
		got, err := echo.Call(ctx, r.remote, echoArgs{Nonce: nonce})
		if err != nil || got != nonce {
			t.Errorf("16 MiB there and back: %d bytes, %v", len(got), err)
		}

		r.stop()
	})
}

func TestIntegrationHandlerOutlastsHeartbeats(t *testing.T) {
	withPrivateNode(t, func(n *node) {
		r := newRig(t, n, 0)
		got, err := echo.Call(t.Context(), r.remote, echoArgs{Nonce: "slow", Delay: int(3 * heartbeat / time.Millisecond)})
		if err != nil || got != "slow" {
			t.Errorf("a handler of three heartbeats: %q, %v", got, err)
		}
		r.stop()
	})
}
