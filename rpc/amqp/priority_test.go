package amqp_test

import (
	"context"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/rpc"
	"github.com/go-cyborg/cyborg/rpc/amqp"
	"github.com/go-cyborg/cyborg/rpc/internal/wire"
)

func TestIntegrationStaleConsumerGetsNoMessagesAndPriorityEndsWithIt(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]amqp.Options{
		"classic": {Heartbeat: time.Hour},
		"quorum":  {Heartbeat: time.Hour, Quorum: true, TransientQuorum: true, StreamFanout: true, Prefetch: 100},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			direct, exchange := newTransport(t, o)
			topic := "stale-" + wire.NewID()[:12]
			t.Cleanup(func() {
				for _, q := range []string{topic, topic + ".relayed", topic + ".direct", topic + "_fanout"} {
					rawChannel(t).QueueDelete(q, false, false, false)
				}
			})
			r, transportURL := newRelayedBroker(t)
			tr, err := amqp.Open(amqp.Config{URL: transportURL, ControlExchange: exchange, Options: o, OpTimeout: 2 * failoverTimeout, Tick: time.Second})
			must(t, err)
			t.Cleanup(func() { must(t, tr.Close(context.Background())) })
			relayed, _ := startListener(t, tr, rpc.Source{Topic: topic, Server: "relayed"})
			other, _ := startListener(t, direct, rpc.Source{Topic: topic, Server: "direct"})
			await := func(r *recorder, states ...bool) {
				t.Helper()
				for _, want := range states {
					waitUntil(t, time.Minute, "the listener's state to change", func() bool { return len(r.up) > 0 })
					if got := <-r.up; got != want {
						t.Fatalf("listening is %t", got)
					}
				}
			}
			deliver := func(total int) {
				t.Helper()
				for range 6 {
					must(t, sendTo(t, direct, rpc.Message{To: rpc.Address{Topic: topic}, Body: []byte("{}")}))
				}
				waitUntil(t, 30*time.Second, "every message", func() bool { return len(relayed.bodies)+len(other.bodies) == total })
			}
			await(relayed, true)
			await(other, true)

			for _, total := range []int{6, 12} { // the second stale consumer has a priority itself
				r.Forget()
				await(relayed, false, true)
				deliver(total)
			}

			r.CloseForgotten()
			await(relayed, false, true)
			deliver(18)
			if len(other.bodies) == 0 {
				t.Error("the other server gets no messages although the stale consumers are gone")
			}
		})
	}
}
