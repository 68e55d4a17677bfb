// Package api is the process cyborg-api: it makes the REST API of package api from cyborg.conf and serves it.
//
//	os.Exit(api.Main(ctx, service.Invocation{…}))
//
// # What it talks to
//
// The database is read here, and requests end here ([Parts]); profiles and requests are written and bound by the
// conductor, over the message bus. Callers are checked with Keystone (package identity), Placement is told when a device
// is enabled or disabled, and an agent is asked to program an FPGA or to remove a mediated device.
//
// In a trial (package deployment) no token is asked for, so the API serves loopback addresses only.
//
// # Listening
//
// [api] host_ip and port, or unix_socket; enable_ssl_api with the files of [ssl] serves HTTPS. Connections beyond
// max_connections are closed at once, and a client that is slow to send its request or to take the answer loses its
// connection.
package api
