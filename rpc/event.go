package rpc

// Event describes a connection or delivery event, for use in metrics. Observers must not block.
type Event struct {
	Kind EventKind
	// Link names the connection: "publish", "replies", or the topic of a server.
	Link string
	// Queue is the queue or routing key concerned.
	Queue string
	// MessageID is the id of the call concerned.
	MessageID string
	// Err is the reason, if there is one.
	Err error
}

// EventKind names a kind of event.
type EventKind string

// The kinds of events.
const (
	EventConnected    EventKind = "connected"
	EventLost         EventKind = "lost"
	EventBlocked      EventKind = "blocked"       // the broker blocked publishing because it is low on memory or disk
	EventUnblocked    EventKind = "unblocked"     // the broker accepts messages again
	EventReturned     EventKind = "returned"      // a message could not be routed to a queue
	EventRejected     EventKind = "rejected"      // a message that could not be read
	EventRefused      EventKind = "refused"       // a request had an unsupported method, version or arguments
	EventStray        EventKind = "stray"         // a reply had no waiting call: late, duplicate or misdirected
	EventDuplicate    EventKind = "duplicate"     // a request that was run already
	EventExpired      EventKind = "expired"       // a request that waited for a worker longer than its Delivery.TTL
	EventReplyDropped EventKind = "reply_dropped" // a reply was dropped because its queue is missing or the reply is too large
	EventMismatch     EventKind = "mismatch"      // a queue or exchange on the broker differs from its declaration
)
