package amqp_test

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/go-cyborg/cyborg/rpc"
	"github.com/go-cyborg/cyborg/rpc/amqp"
	"github.com/go-cyborg/cyborg/rpc/internal/wire"
)

var argument = regexp.MustCompile(`\{"([^"]+)",(?:"([^"]*)"|(\d+))\}`)

// parseArguments reads a broker's list of queue arguments.
func parseArguments(text string) amqp091.Table {
	args := amqp091.Table{}
	for _, m := range argument.FindAllStringSubmatch(text, -1) {
		if n, err := strconv.Atoi(m[3]); err == nil {
			args[m[1]] = int32(n)
		} else {
			args[m[1]] = m[2]
		}
	}

	return args
}

// TestIntegrationDeclarations checks that this transport declares queues and exchanges with the same flags as Python.
// For each recorded set of options, the test redeclares them with Python's flags and expects the broker to accept that.
func TestIntegrationDeclarations(t *testing.T) {
	var file struct {
		Cases []struct {
			Peer, Options     string
			Exchanges, Queues []struct {
				Name, Type, Durable, Arguments string
				AutoDelete                     string `json:"auto_delete"`
			}
		}
	}

	data, err := os.ReadFile(filepath.Join("..", "testdata", "vectors", "rpc", "topology", "option-matrix.json"))
	must(t, err)

	must(t, json.Unmarshal(data, &file))

	for _, c := range file.Cases {
		if !strings.HasPrefix(c.Peer, "oslo.messaging 18") {
			continue
		}

		t.Run(c.Options, func(t *testing.T) {
			var o amqp.Options
			for pair := range strings.SplitSeq(strings.Trim(c.Options, "()"), "&") {
				if name, value, ok := strings.Cut(pair, "="); ok {
					must(t, o.Set(name, value))
				}
			}

			o.Hostname, o.ProcessName = "check"+wire.NewID()[:8], "test" // makes managed queue names unique
			t.Cleanup(func() { os.Remove("/dev/shm/" + o.Hostname + "_test_qmanager_go") })

			tr, exchange := newTransport(t, o)
			topic := "check-" + wire.NewID()[:12]
			r, stop := startListener(t, tr, rpc.Source{Topic: topic, Server: "h"})
			replies, stopReplies := startListener(t, tr, rpc.Source{ReplyQueue: "reply_" + topic})
			if !<-r.up || !<-replies.up {
				t.Fatal("not listening")
			}

			ch := rawChannel(t)
			for _, x := range c.Exchanges {
				name := strings.Replace(strings.Replace(x.Name, "t_fanout", topic+"_fanout", 1), "cyborg", exchange, 1)
				must(t, ch.ExchangeDeclare(name, x.Type, x.Durable == "true", x.AutoDelete == "true", false, false, nil))
			}

			for _, q := range c.Queues {
				name, own := testQueueName(q.Name, topic)
				if !own {
					continue // a name with a random part
				}

				_, err := ch.QueueDeclare(name, q.Durable == "true", q.AutoDelete == "true", false, false, parseArguments(q.Arguments))
				must(t, err)
				t.Cleanup(func() { // topic queues outlive the listener, as in Python
					if _, err := rawChannel(t).QueueDelete(name, false, false, false); err != nil {
						t.Error(err)
					}
				})
			}

			stop()
			stopReplies()
		})
	}
}

// testQueueName maps a recorded queue name to this test's queue. It returns false if that name is unpredictable.
func testQueueName(name, topic string) (string, bool) {
	switch {
	case strings.HasPrefix(name, "reply_"):
		return "reply_" + topic, true
	case strings.HasPrefix(name, "t_fanout_"):
		return "", false
	case strings.HasPrefix(name, "t"):
		return topic + strings.TrimPrefix(name, "t"), true
	}

	return "", false
}

// TestIntegrationExchangeOfOtherDurability checks that an existing control exchange is used unchanged. The test then
// deletes the exchange to imitate a broker restart. The transport must redeclare the exchange with the configured
// options.
func TestIntegrationExchangeOfOtherDurability(t *testing.T) {
	tr, exchange := newTransportWithTick(t, amqp.Options{Durable: true}, time.Second)
	ch := rawChannel(t)
	must(t, ch.ExchangeDeclare(exchange, "topic", false, false, false, false, nil))
	topic := "check-" + wire.NewID()[:12]
	r, _ := startListener(t, tr, rpc.Source{Topic: topic, Server: "h"})
	if !<-r.up {
		t.Fatal("not listening")
	}

	must(t, sendTo(t, tr, rpc.Message{To: rpc.Address{Topic: topic}, Body: []byte(`"x"`)}))
	if got := <-r.bodies; got != `"x"` {
		t.Errorf("got %s", got)
	}

	must(t, ch.ExchangeDelete(exchange, false, false))
	if <-r.up || !<-r.up { // the listener must go down and come back up at the next periodic declaration
		t.Fatal("not listening again")
	}

	must(t, sendTo(t, tr, rpc.Message{To: rpc.Address{Topic: topic}, Body: []byte(`"y"`), Resend: true}))
	if got := <-r.bodies; got != `"y"` {
		t.Errorf("got %s", got)
	}

	must(t, ch.ExchangeDeclare(exchange, "topic", true, false, false, false, nil))
	cleanTopic(t, topic)
}

// TestIntegrationQueueMismatch checks that a mismatch is reported with the object, values and option, and that the
// listener does not start.
func TestIntegrationQueueMismatch(t *testing.T) {
	tr, exchange := newTransport(t, amqp.Options{Quorum: true})
	topic := "check-" + wire.NewID()[:12]
	ch := rawChannel(t)
	must(t, ch.ExchangeDeclare(exchange, "topic", true, false, false, false, nil))

	_, err := ch.QueueDeclare(topic, true, false, false, false, nil)
	must(t, err)
	defer ch.QueueDelete(topic, false, false, false)

	r, stop := startListener(t, tr, rpc.Source{Topic: topic, Server: "h"})
	var mismatch *amqp.MismatchError
	deadline := time.Now().Add(20 * time.Second)
	for !errors.As(linkError(tr, topic), &mismatch) {
		if time.Now().After(deadline) {
			t.Fatalf("health: %+v", tr.Health())
		}
		time.Sleep(50 * time.Millisecond)
	}

	if !strings.Contains(mismatch.Object, topic) {
		t.Errorf("Object = %q, want it to name %s", mismatch.Object, topic)
	}
	if mismatch.Field != "x-queue-type" {
		t.Errorf("Field = %q, want x-queue-type", mismatch.Field)
	}
	if mismatch.Ours != "quorum" {
		t.Errorf("Ours = %q, want quorum", mismatch.Ours)
	}
	if !strings.Contains(mismatch.Option, "rabbit_quorum_queue") {
		t.Errorf("Option = %q, want it to name rabbit_quorum_queue", mismatch.Option)
	}

	stop()
	if len(r.up) > 0 && <-r.up {
		t.Error("the listener started despite the mismatch")
	}
}

// fixedReplyQueue is a transport with a reply queue of a known name.
type fixedReplyQueue struct {
	*amqp.Transport
	queue string
}

func (n fixedReplyQueue) NewReplyQueue() string { return n.queue }

// TestIntegrationReplyQueueMismatch checks that a call's timeout error names a mismatched reply queue.
func TestIntegrationReplyQueueMismatch(t *testing.T) {
	tr, _ := newTransport(t, amqp.Options{})
	queue := "reply_" + wire.NewID()
	ch := rawChannel(t)
	_, err := ch.QueueDeclare(queue, true, false, false, false, amqp091.Table{"x-max-length": 1})
	must(t, err)
	defer ch.QueueDelete(queue, false, false, false)

	client := rpc.NewClient(fixedReplyQueue{tr, queue}, rpc.ClientConfig{Timeout: 3 * time.Second})
	defer client.Close(t.Context())

	_, err = rpc.NewMethod[struct{}, string]("ping", "1.0").Call(t.Context(), rpc.Remote{Client: client, Target: rpc.Target{Topic: "t"}}, struct{}{})
	var mismatch *amqp.MismatchError
	if !errors.Is(err, context.DeadlineExceeded) || !errors.As(err, &mismatch) || !strings.Contains(err.Error(), mismatch.Object) {
		t.Errorf("Call() = %v, want a timeout that wraps a MismatchError and names its queue", err)
	}
}

func linkError(tr *amqp.Transport, name string) error {
	for _, state := range tr.Health() {
		if strings.Contains(state.Link, name) {
			return state.LastError
		}
	}
	return nil
}

// TestIntegrationFanoutMismatch checks that a mismatched fanout exchange fails casts to it with a descriptive error,
// without delaying other messages or causing a reconnect. Casts work once the exchange is deleted.
func TestIntegrationFanoutMismatch(t *testing.T) {
	var mismatches, lost atomic.Int32
	topic, ch := "check-"+wire.NewID()[:12], rawChannel(t)
	tr, err := amqp.Open(amqp.Config{
		URL:             brokerURL(t),
		ControlExchange: topic,
		OpTimeout:       5 * time.Second,
		Observe: func(e rpc.Event) {
			switch e.Kind {
			case rpc.EventMismatch:
				mismatches.Add(1)
			case rpc.EventLost:
				lost.Add(1)
			}
		},
	})
	must(t, err)

	must(t, ch.ExchangeDeclare(topic+"_fanout", "fanout", true, false, false, false, nil))
	queue, err := ch.QueueDeclare("", false, true, true, false, nil)
	must(t, err)

	start, to := time.Now(), rpc.Remote{Client: rpc.NewClient(tr, rpc.ClientConfig{}), Target: rpc.Target{Topic: topic}}
	ping := rpc.NewMethod[struct{}, rpc.Null]("ping", "1.0")
	for range 3 {
		var mismatch *amqp.MismatchError
		err := ping.CastAll(t.Context(), to, struct{}{})
		if !errors.As(err, &mismatch) {
			t.Fatalf("CastAll() = %v, want a MismatchError", err)
		}
		if mismatch.Field != "durable" {
			t.Fatalf("Field = %q, want durable", mismatch.Field)
		}
		if mismatch.Ours != "false" || mismatch.Theirs != "true" {
			t.Fatalf("Ours = %q and Theirs = %q, want false and true", mismatch.Ours, mismatch.Theirs)
		}

		for _, word := range []string{"ping", topic + "_fanout", "rabbit_transient_quorum_queue"} {
			if !strings.Contains(err.Error(), word) {
				t.Errorf("%v does not name %s", err, word)
			}
		}

		must(t, sendTo(t, tr, rpc.Message{To: rpc.Address{Queue: queue.Name}, Body: []byte("{}")}))
	}

	if took := time.Since(start); took > 3*time.Second {
		t.Errorf("three casts and three messages took %s", took)
	}
	if mismatches.Load() != 1 || lost.Load() != 0 {
		t.Errorf("%d mismatches reported, %d connections lost", mismatches.Load(), lost.Load())
	}

	must(t, ch.ExchangeDelete(topic+"_fanout", false, false))
	must(t, ping.CastAll(t.Context(), to, struct{}{}))
	must(t, tr.Close(t.Context()))

	for _, x := range []string{topic, topic + "_fanout"} {
		must(t, ch.ExchangeDelete(x, false, false))
	}
}
