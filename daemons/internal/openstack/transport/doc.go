// Package transport is the HTTP transport to Keystone, Placement, Nova and Glance, and decides which failures to retry.
//
// The transport speaks only HTTP/1.1, as Python's clients do. With HTTP/2, all requests share one connection, which a
// timeout does not close. After a failure, the transport also closes its idle connections: they may be dead too, or lead
// to an address that the name has left.
//
// A request is repeated after a [GapError] or status 502, 503 or 504, but only if it is a read or if none of it was sent.
// A caller whose write is safe to repeat, such as a login, wraps it in [Retry].
package transport
