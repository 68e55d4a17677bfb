// Package amqp is the RabbitMQ transport for package rpc. It matches oslo.messaging's rabbit driver byte for byte, so
// Go and Python services can share a broker in any mix. It follows oslo.messaging 18.3 and also works with 14.0 and
// 16.1.
//
// Most callers need only [Open], [Config] and [Transport.Close].
//
// # Use
//
//	t, err := amqp.Open(amqp.Config{URL: "rabbit://user:secret@h1:5672,user:secret@h2:5672/vhost", ControlExchange: "cyborg"})
//	defer t.Close(ctx)
//	client := rpc.NewClient(t, rpc.ClientConfig{})
//
// [Open] only validates the configuration; the first Send or Listen connects. See [Config] and [Options] for the
// settings. Options have the names and defaults of [oslo_messaging_rabbit] and can also be set in the URL's query.
//
// # Connections
//
// A link is a connection with one purpose. There is one link for publishing, one for replies and one
// for each server. Any error, cancelled consumer or refused declaration closes the connection. The link then reconnects
// and redeclares everything under the same names, retrying indefinitely. [Transport.Health] returns the state of each
// link. Errors that need an operator, such as bad credentials or a mismatched queue, are logged when they change and at
// the interval [Config.Remind].
//
// # Clusters
//
// A link probes its node when the connection is quiet, and moves to another node if there is no response within
// [Config.OpTimeout]. It does not leave a broker that has announced that it blocks publishers. The node that failed is
// dialed last, and a slow dial does not hold up the next. A shared queue that was lost with its node, or a quorum
// queue on which no consumer can start, is reported as an [UnavailableQueueError].
//
// # Lost connections
//
// A message whose publish did not complete is sent first on the next connection. A message that was written but not
// confirmed is resent only if [rpc.Message] allows it or the exchange was missing; otherwise it fails with
// [rpc.ErrUnconfirmed]. Messages to an exchange that the user may not write to fail with [AccessError]. Publishing
// pauses while the broker is low on memory or disk. Queued messages are written in batches, and a message buffered for
// a batch is treated as written.
//
// The broker keeps the consumers of a connection that died silently until its heartbeats time out. Until then, the new
// connection consumes with a higher priority, so that messages do not go to the dead one.
//
// # Concurrency
//
// A Transport is safe for concurrent use. It owns the goroutines of its links; Close stops and waits for them.
package amqp

// A file's name begins with its subject:
//
//   - transport, health: the Transport and its state.
//   - config: options, transport URLs and TLS.
//   - conn: connecting, reconnecting, failover and the detection of stalls.
//   - publisher: sending, confirming and resending messages.
//   - listener: consuming queues and streams.
//   - queue: naming, declaring and deleting queues and exchanges.
