// Package cluster tests the daemons on three-node Galera and RabbitMQ clusters while nodes fail. Run it with
// "make cluster"; .ci/cluster describes how to keep the clusters between runs.
package cluster
