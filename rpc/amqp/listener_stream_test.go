//go:build unix

package amqp_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/go-cyborg/cyborg/internal/testserver"
	"github.com/go-cyborg/cyborg/rpc"
	"github.com/go-cyborg/cyborg/rpc/amqp"
)

const streamTopic = "S"

// openStreamTransport opens a transport to address that uses a stream for fanout messages.
func openStreamTransport(t *testing.T, n *node, address string) *amqp.Transport {
	t.Helper()

	tr, err := amqp.Open(amqp.Config{
		URL:             n.transportURL(address),
		ControlExchange: "streams",
		OpTimeout:       3 * time.Second,
		Options:         amqp.Options{TransientQuorum: true, StreamFanout: true, Prefetch: 10, Heartbeat: heartbeat},
	})
	must(t, err)
	t.Cleanup(func() { must(t, tr.Close(context.Background())) })

	return tr
}

// broadcastNumbers sends the numbers from first to last to all servers.
func broadcastNumbers(t *testing.T, tr *amqp.Transport, first, last int) {
	t.Helper()
	for i := first; i <= last; i++ {
		must(t, sendTo(t, tr, rpc.Message{To: rpc.Address{Topic: streamTopic, Fanout: true}, Body: fmt.Append(nil, i)}))
	}
}

// expectNumbers checks that r receives the numbers from first to last, and nothing more within half a second.
func expectNumbers(t *testing.T, r *recorder, first, last int) {
	t.Helper()

	var want, got []string
	for i := first; i <= last; i++ {
		want = append(want, fmt.Sprint(i))
	}

	patience := time.NewTimer(20 * time.Second)
	for {
		select {
		case body := <-r.bodies:
			got = append(got, body)
			if len(got) >= len(want) {
				patience.Reset(500 * time.Millisecond)
			}
			continue
		case <-patience.C:
		}

		break
	}

	if strings.Join(got, " ") != strings.Join(want, " ") {
		t.Errorf("heard %v, want %v", got, want)
	}
}

// TestIntegrationStreamResumesAfterReconnect checks that the fanout stream resumes at its offset, without lost or
// duplicate messages, and that other requests are served while the broker delays the subscription.
func TestIntegrationStreamResumesAfterReconnect(t *testing.T) {
	n := startNode(t)
	way := testserver.NewRelay(t, n.address())
	speaker := openStreamTransport(t, n, n.address())
	listener := openStreamTransport(t, n, way.Address())
	r, stop := startListener(t, listener, rpc.Source{Topic: streamTopic, Server: "h"})
	if !<-r.up {
		t.Fatal("not listening")
	}

	broadcastNumbers(t, speaker, 1, 5)
	expectNumbers(t, r, 1, 5)

	way.Cut()
	broadcastNumbers(t, speaker, 6, 10)
	expectNumbers(t, r, 6, 10)

	n.ctl("close_all_connections", "test")
	broadcastNumbers(t, speaker, 11, 12)
	expectNumbers(t, r, 11, 12)

	held := way.HoldNext("x-stream-offset")
	way.Cut()
	releaseSubscription := <-held
	broadcastNumbers(t, speaker, 14, 15)
	must(t, sendTo(t, speaker, rpc.Message{To: rpc.Address{Topic: streamTopic}, Body: []byte("13")}))
	expectNumbers(t, r, 13, 13)
	releaseSubscription()
	expectNumbers(t, r, 14, 15)

	// A stream that is deleted while the listener is disconnected is recreated, and the old offset is discarded.
	way.Freeze()
	n.ctl("delete_queue", streamTopic+"_fanout")
	held = way.HoldNext("x-stream-offset")
	way.Cut()
	way.Thaw()
	releaseSubscription = <-held
	// RabbitMQ can skip a message that reaches an empty stream during a subscription, so the send precedes the release.
	broadcastNumbers(t, speaker, 16, 16)
	releaseSubscription()
	expectNumbers(t, r, 16, 16)
	broadcastNumbers(t, speaker, 17, 18)
	expectNumbers(t, r, 17, 18)
	stop()
}

// disconnectingReceiver drops the connection once, while it handles the given message.
type disconnectingReceiver struct {
	*recorder
	body string
	lose func()
	err  error
}

func (l *disconnectingReceiver) Deliver(ctx context.Context, d rpc.Delivery) {
	if string(d.Body) != l.body || l.lose == nil {
		l.recorder.Deliver(ctx, d)
		return
	}

	l.lose()
	l.lose = nil
	time.Sleep(time.Second) // wait for the library to notice
	l.err = d.Settle(true)
}

// TestIntegrationStreamRedeliversUnacknowledgedMessage checks that the stream resumes at a message whose
// acknowledgement failed. The receiver did not act on it, and the broker does not redeliver it.
func TestIntegrationStreamRedeliversUnacknowledgedMessage(t *testing.T) {
	n := startNode(t)
	way := testserver.NewRelay(t, n.address())
	speaker := openStreamTransport(t, n, n.address())
	listener := openStreamTransport(t, n, way.Address())
	l := &disconnectingReceiver{recorder: &recorder{up: make(chan bool, 100), bodies: make(chan string, 1000)}, body: "3", lose: way.Cut}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- listener.Listen(ctx, rpc.Source{Topic: streamTopic, Server: "h"}, l) }()
	if !<-l.up {
		t.Fatal("not listening")
	}

	broadcastNumbers(t, speaker, 1, 5)
	expectNumbers(t, l.recorder, 1, 5)

	cancel()
	must(t, <-ended)
	if l.err == nil {
		t.Error("a message was acknowledged over a lost connection")
	}
}

// TestIntegrationStreamDeleted checks that a deleted and recreated stream is consumed even though its offsets restart.
func TestIntegrationStreamDeleted(t *testing.T) {
	n := startNode(t)
	speaker := openStreamTransport(t, n, n.address())
	listener := openStreamTransport(t, n, n.address())
	r, stop := startListener(t, listener, rpc.Source{Topic: streamTopic, Server: "h"})
	if !<-r.up {
		t.Fatal("not listening")
	}

	broadcastNumbers(t, speaker, 1, 5)
	expectNumbers(t, r, 1, 5)

	n.withChannel(func(ch *amqp091.Channel) error {
		_, err := ch.QueueDelete(streamTopic+"_fanout", false, false, false)
		return err
	})

	if <-r.up || !<-r.up {
		t.Fatal("not listening again")
	}

	broadcastNumbers(t, speaker, 6, 8)
	expectNumbers(t, r, 6, 8)

	stop()
}
