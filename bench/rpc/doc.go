// Command rpc measures a call round trip over RabbitMQ with this project's client and server, with bare amqp091-go
// using the same confirm and mandatory settings, and with Python's oslo.messaging. It also compares rpc/memory with
// plain encoding/json, without a broker.
//
// After a warm-up that excludes connection and declaration costs, the implementations alternate in rounds. The report
// shows the median of each implementation and the median of each pair's per-round ratio, which cancels out changes in
// machine load.
//
//	rpc -url rabbit://guest:guest@127.0.0.1:5672/vhost [-peer CHROOT] [-rounds 5] [-seconds 0.5]
//
// -peer names a chroot with oslo.messaging (see .ci/peer-chroot); without it the Python columns stay empty.
package main
