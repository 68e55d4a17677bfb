// Package maintenance applies ordinary maintenance events to every kind of outgoing connection. It starts private
// MariaDB, PostgreSQL, RabbitMQ and HAProxy servers and a DNS server on loopback:
//
//	go test -tags integration -v ./daemons/internal/test/maintenance
package maintenance
