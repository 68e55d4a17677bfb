// Command remotable compares a remotable call over RabbitMQ with two baselines. The first is an ordinary RPC call with
// the same reply. The second is a call whose reply is pre-encoded and never decoded. The calls alternate, and the
// medians are printed as a section of docs/benchmarks.md.
//
//	remotable -url rabbit://guest:guest@127.0.0.1:5672/vhost [-rounds 500]
package main
