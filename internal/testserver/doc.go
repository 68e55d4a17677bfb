// Package testserver starts private servers on loopback for the tests of the libraries and the daemons: a TCP relay that
// injects faults, a RabbitMQ node, and the certificate authority that they need. Everything ends with the test.
package testserver
