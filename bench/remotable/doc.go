// Command remotable compares a remotable call over RabbitMQ with an ordinary RPC call that has the same reply, and with
// one whose reply is pre-encoded and never decoded. The calls alternate, and the medians are printed as a section of
// docs/benchmarks.md.
//
//	remotable -url rabbit://guest:guest@127.0.0.1:5672/vhost [-rounds 1000]
package main
