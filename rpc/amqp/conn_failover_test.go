//go:build unix

package amqp_test

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/internal/testserver"
	"github.com/go-cyborg/cyborg/rpc"
	"github.com/go-cyborg/cyborg/rpc/amqp"
)

const failoverTimeout = 2 * time.Second

// openForFailover returns a transport with a short operation timeout. Its heartbeats are too rare
// to reveal a silent node.
func openForFailover(t *testing.T, transportURL string, observe func(rpc.Event)) *amqp.Transport {
	t.Helper()

	tr, err := amqp.Open(amqp.Config{
		URL:             transportURL,
		ControlExchange: "failover",
		OpTimeout:       failoverTimeout,
		Observe:         observe,
		Options:         amqp.Options{Heartbeat: time.Hour},
	})
	must(t, err)
	t.Cleanup(func() { must(t, tr.Close(context.Background())) })

	return tr
}

// newRelayedNodes returns two relays to the test broker, by address, and a transport URL that names both.
func newRelayedNodes(t *testing.T) (map[string]*testserver.Relay, string) {
	t.Helper()

	u, err := amqp.ParseURL(brokerURL(t))
	must(t, err)

	broker, relays := u.Hosts[0], map[string]*testserver.Relay{}
	var hosts []string
	for range 2 {
		r := testserver.NewRelay(t, broker.Address())
		relays[r.Address()] = r
		hosts = append(hosts, url.UserPassword(broker.User, broker.Password).String()+"@"+r.Address())
	}

	return relays, "rabbit://" + strings.Join(hosts, ",") + "/" + url.PathEscape(u.VHost)
}

// startSend sends a message and returns a function that waits for the result.
func startSend(t *testing.T, tr *amqp.Transport, m rpc.Message) (wait func() error) {
	result := make(chan error, 1)
	tr.Send(t.Context(), m, func(err error) { result <- err })

	return func() error {
		select {
		case err := <-result:
			return err
		case <-time.After(time.Minute):
			return errors.New("the message is still pending")
		}
	}
}

func TestIntegrationSilentNodeResendsOnlyRepeatableMessages(t *testing.T) {
	t.Parallel()
	relays, transportURL := newRelayedNodes(t)
	tr, raw := openForFailover(t, transportURL, nil), rawChannel(t)
	q, err := raw.QueueDeclare("", false, false, true, false, nil)
	must(t, err)
	to := rpc.Address{Queue: q.Name}
	must(t, sendTo(t, tr, rpc.Message{To: to, Body: []byte("before"), Resend: true}))

	relays[tr.Health()[0].Broker].Freeze()
	once := startSend(t, tr, rpc.Message{To: to, Body: []byte("once")})
	repeatable := startSend(t, tr, rpc.Message{To: to, Body: []byte("repeatable"), Resend: true})
	if err := once(); !errors.Is(err, rpc.ErrUnconfirmed) {
		t.Fatalf("message that must not be repeated: %v, want %v", err, rpc.ErrUnconfirmed)
	}
	must(t, repeatable())

	var got []string
	for {
		d, ok, err := raw.Get(q.Name, true)
		must(t, err)
		if !ok {
			break
		}
		got = append(got, string(d.Body))
	}
	if want := []string{"before", "repeatable"}; !slices.Equal(slices.Compact(got), want) {
		t.Errorf("delivered %q, want %q", got, want)
	}
}

func TestIntegrationIdlePublisherLeavesSilentNode(t *testing.T) {
	t.Parallel()

	relays, transportURL := newRelayedNodes(t)
	tr := openForFailover(t, transportURL, nil)
	must(t, sendTo(t, tr, rpc.Message{To: rpc.Address{Topic: "failover", Fanout: true}, Resend: true}))
	silent := tr.Health()[0].Broker
	relays[silent].Freeze()

	waitUntil(t, time.Minute, "the publisher to use the other node", func() bool {
		link := tr.Health()[0]
		return link.State == amqp.StateUp && link.Broker != silent
	})
}

// newRelayedBroker returns a relay to the test broker, and a transport URL that names only that relay.
func newRelayedBroker(t *testing.T) (*testserver.Relay, string) {
	t.Helper()
	u, err := amqp.ParseURL(brokerURL(t))
	must(t, err)
	r := testserver.NewRelay(t, u.Hosts[0].Address())
	return r, "rabbit://" + url.UserPassword(u.Hosts[0].User, u.Hosts[0].Password).String() + "@" + r.Address() + "/" + url.PathEscape(u.VHost)
}

func TestIntegrationMessageToOnlyBrokerSurvivesNetworkGap(t *testing.T) {
	t.Parallel()

	r, transportURL := newRelayedBroker(t)
	tr := openForFailover(t, transportURL, nil)

	q, err := rawChannel(t).QueueDeclare("", false, false, true, false, nil)
	must(t, err)

	to := rpc.Address{Queue: q.Name}
	must(t, sendTo(t, tr, rpc.Message{To: to, Resend: true}))
	r.Freeze()
	once := startSend(t, tr, rpc.Message{To: to, Body: []byte("once")})
	time.Sleep(5 * failoverTimeout / 2) // longer than the deadlines for silence and for confirmations
	r.Thaw()
	must(t, once())
}

// The only address is a load balancer. The node behind the first connection hangs, and new connections reach another.
func TestIntegrationPublisherLeavesSilentNodeBehindLoadBalancer(t *testing.T) {
	t.Parallel()

	r, transportURL := newRelayedBroker(t)
	tr := openForFailover(t, transportURL, nil)

	q, err := rawChannel(t).QueueDeclare("", false, false, true, false, nil)
	must(t, err)

	to := rpc.Address{Queue: q.Name}
	must(t, sendTo(t, tr, rpc.Message{To: to, Resend: true}))
	r.Forget()

	var hasTrial atomic.Bool
	r.SetFilter(func(_ net.Conn, chunk []byte) []byte {
		hasTrial.CompareAndSwap(false, bytes.Contains(chunk, []byte("publish-trial")))
		return chunk
	})

	must(t, startSend(t, tr, rpc.Message{To: to, Resend: true})())
	if !hasTrial.Load() {
		t.Error("the publisher moved without a trial connection")
	}
}

// dropConfirms removes a basic.ack frame from a chunk.
func dropConfirms(_ net.Conn, chunk []byte) []byte {
	const prefixSize, frameSize = 3, 21 // the prefix holds the frame's type and channel
	at := bytes.Index(chunk, []byte("\x00\x00\x00\x0d\x00\x3c\x00\x50")) - prefixSize
	if at < 0 || at+frameSize > len(chunk) {
		return chunk
	}
	return slices.Delete(chunk, at, at+frameSize)
}

func TestIntegrationMessageThatStallsTwoConnectionsFails(t *testing.T) {
	t.Parallel()

	const body = "to a stalled queue"
	var unread sync.Map
	stopReading := func(from net.Conn, chunk []byte) []byte {
		if bytes.Contains(chunk, []byte(body)) {
			unread.Store(from, true)
		}
		if _, ok := unread.Load(from); ok {
			return nil
		}
		return chunk
	}

	for name, filter := range map[string]func(net.Conn, []byte) []byte{"no confirmation": dropConfirms, "flow control": stopReading} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			relays, transportURL := newRelayedNodes(t)
			var losses atomic.Int32
			tr := openForFailover(t, transportURL, func(e rpc.Event) {
				if e.Kind == rpc.EventLost {
					losses.Add(1)
				}
			})

			to := rpc.Address{Topic: "failover", Fanout: true}
			for _, r := range relays {
				r.SetFilter(filter)
			}

			if err := startSend(t, tr, rpc.Message{To: to, Body: []byte(body), Resend: true})(); !errors.Is(err, rpc.ErrUnconfirmed) || losses.Load() == 0 {
				t.Fatalf("got %v after %d lost connections, want %v after a failover", err, losses.Load(), rpc.ErrUnconfirmed)
			}

			for _, r := range relays {
				r.SetFilter(nil)
			}

			must(t, startSend(t, tr, rpc.Message{To: to, Body: []byte("next"), Resend: true})())
		})
	}
}

func TestIntegrationBlockedPublisherKeepsItsConnection(t *testing.T) {
	t.Parallel()

	n := startNode(t)
	var losses atomic.Int32
	tr := openForFailover(t, n.transportURL(n.address()), func(e rpc.Event) {
		if e.Kind == rpc.EventLost {
			losses.Add(1)
		}
	})

	n.ctl("set_vm_memory_high_watermark", "0.0000001")
	waitUntil(t, time.Minute, "the broker to block publishing", func() bool {
		startSend(t, tr, rpc.Message{To: rpc.Address{Queue: "missing"}, Body: []byte("{}")})
		return tr.Health()[0].State == amqp.StateBlocked
	})

	losses.Store(0)
	held := startSend(t, tr, rpc.Message{To: rpc.Address{Topic: "failover", Fanout: true}, Resend: true})
	time.Sleep(3 * failoverTimeout) // longer than the deadlines for silence and for confirmations
	if link := tr.Health()[0]; link.State != amqp.StateBlocked || losses.Load() > 0 {
		t.Errorf("link is %s after %d lost connections: %v", link.State, losses.Load(), link.LastError)
	}

	n.ctl("set_vm_memory_high_watermark", "0.4")
	must(t, held())
}
