// Package memory provides an in-process message broker for embedded services and tests.
//
// A [Bus] is an [rpc.Transport] with the RabbitMQ semantics that oslo.messaging relies on: topic and fanout exchanges,
// queues that outlive their consumers, competing consumers, prefetch, expiry, redelivery of unacknowledged messages,
// and errors for unroutable messages. It carries encoded bodies, so it exercises the same codec as a real broker.
//
// Messages are not persisted, queues are limited only by message expiry, and connections never fail. A Bus starts no
// goroutines; the goroutines that call [Bus.Listen] deliver the messages.
package memory
