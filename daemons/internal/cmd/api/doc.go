// Package api implements cyborg-api, which configures the REST API from cyborg.conf and serves it.
//
//	os.Exit(api.Main(ctx, service.Invocation{…}))
//
// # Dependencies
//
// The API reads the database and deletes ARQs directly (see [Parts]). It asks the conductor over RPC to write device
// profiles and to create and bind ARQs. It validates tokens with Keystone (package authtoken), updates Placement when a
// device is enabled or disabled, and asks agents to program an FPGA or remove a mediated device.
//
// Development mode (package deployment) requires no token, so the API then listens only on loopback addresses.
//
// # Listening
//
// The API listens on [api] host_ip and port, or on unix_socket. With enable_ssl_api it serves HTTPS using the files in
// [ssl]. It closes connections beyond max_connections immediately, and disconnects clients that are too slow to send a
// request or read a response.
package api
