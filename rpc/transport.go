package rpc

import (
	"context"
	"sync/atomic"
	"time"
)

// Transport is the interface between this package and a message broker. It only sends and receives encoded bodies.
// Calls, replies and versions are implemented on top of it, once for all brokers.
//
// A Transport may also implement the following methods. Each returns nil if the operation is possible and the reason
// otherwise. The first two supply the cause of a [TimeoutError]; [Start] uses the third.
//
//	Impediment() error             // sending
//	ReplyImpediment() error        // consuming the reply queue
//	ListenImpediment(Source) error // consuming in a running Listen
type Transport interface {
	// Send queues a message and returns immediately. It calls done exactly once, from any goroutine, possibly before
	// Send returns, and never while holding a lock. done must not block.
	//
	// The done callback receives nil once the broker has routed the message to at least one queue. A fanout message
	// succeeds even if there is no queue. On failure, done receives an [*UndeliverableError], [ErrNacked],
	// [ErrUnconfirmed], [ErrClosed] or the broker's reason for refusing the exchange. If ctx ends before the message is
	// sent, done receives the context's cause. If the message's TTL ends before it is sent, done may receive
	// [context.DeadlineExceeded]. Messages to the same queue arrive in order unless a failure occurs.
	Send(ctx context.Context, m Message, done func(error))
	// Listen declares the queues of s and passes their messages to r, one at a time. It reconnects if the connection is
	// lost. When ctx is done, it deletes the queues that only this listener uses and returns nil. It returns an error
	// if s cannot be served at all or the transport is closed.
	//
	// The listeners of a topic share its queue, so listening on a notification topic takes messages from its other consumers.
	Listen(ctx context.Context, s Source, r Receiver) error
	// NewReplyQueue returns a name for a reply queue, unique on the broker.
	NewReplyQueue() string
}

// Message is a message to send. Its body must not be changed after Send.
type Message struct {
	To   Address
	Body []byte
	// TTL is how long the message may wait, from Send until a server takes it; 0 means for ever.
	TTL time.Duration
	// Resend allows the transport to send the message again if the broker's confirmation is lost. If Resend is false,
	// the message is resent only when it definitely reached no queue.
	Resend bool
	// Progress, if not nil, is updated when the message is written.
	Progress *Progress
}

// Progress records whether a message has been sent. The zero value is ready to use.
type Progress struct {
	began time.Time    // reference time for sent
	sent  atomic.Int64 // nanoseconds from began to the latest send; 0 if not sent yet
}

// MarkSent is called by the transport when the message has been given to the broker.
func (p *Progress) MarkSent() {
	if p != nil {
		p.sent.Store(max(1, int64(time.Since(p.began))))
	}
}

// Sent reports whether the message has been given to the broker.
func (p *Progress) Sent() bool { return p.sent.Load() != 0 }

// sinceSent returns the time since the message was last sent. It is valid only if Sent returns true.
func (p *Progress) sinceSent() time.Duration {
	return time.Since(p.began) - time.Duration(p.sent.Load())
}

// Address is the destination of a message: a reply queue, a topic, one server of a topic, or all its servers.
type Address struct {
	Exchange, Topic, Server string
	Fanout                  bool
	// Queue is the name of a reply queue. If it is set, the other fields are ignored.
	Queue string
}

// Source selects the queues to consume: either a reply queue, or a server's topic, server and fanout queues.
type Source struct {
	Exchange, Topic, Server string
	ReplyQueue              string
	// Prefetch is the number of deliveries that may be unsettled at a time; 0 means no limit.
	Prefetch int
}

// Receiver handles the messages that a listener consumes. Both methods are called from the same goroutine.
type Receiver interface {
	// Listening is called with true when consuming starts and with false when it is interrupted or stops.
	Listening(up bool)
	// Deliver handles one message; no other message is delivered until it returns. It must return once ctx is done,
	// which happens when the listener stops or loses its connection or a queue. An unsettled message is requeued.
	Deliver(ctx context.Context, d Delivery)
}

// Delivery is a message from a queue.
type Delivery struct {
	// Body may be retained by the receiver but must not be modified.
	Body []byte
	// TTL is the longest time the sender will wait, counted from the call to Deliver; 0 means no limit. The AMQP
	// transport does not subtract the time that the message spent in the broker's queue or in the client library's
	// buffer.
	TTL time.Duration
	// Invalid, if not nil, is the reason why the message must not be processed, such as a wrong content type. The
	// receiver may still read the body to reply to the sender, and should then reject the message.
	Invalid error
	// Settle acknowledges the message (true) or throws it away (false). Call it at most once, before Deliver returns.
	// An error means that the message goes back into its queue and another receiver gets it.
	Settle func(ok bool) error
}
