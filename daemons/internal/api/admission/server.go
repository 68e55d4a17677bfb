package admission

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
)

// ConfigureServer prepares a server for a [Listener]. The server's handler must be set, and must not leave
// goroutines that use a request. The handler also receives "OPTIONS *".
func ConfigureServer(server *http.Server) {
	server.ConnContext = withConn
	server.ConnState = trackState
	server.Handler = withHeaderRelease(server.Handler)

	// Otherwise "OPTIONS *" would bypass the handler and keep its headers.
	server.DisableGeneralOptionsHandler = true
}

// withHeaderRelease drops the headers of each request that next has answered. If the body is incomplete, net/http keeps
// the request for another half second, even if its connection was evicted and is no longer charged.
//
// Handlers should not modify a request, but net/http copies what it needs from these fields before it calls one.
func withHeaderRelease(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(w, r)

		r.Header = nil
		r.Trailer = nil
		r.Host = ""
	})
}

type connKey struct{}

// withConn stores a connection in its context, where [Protect] finds it.
func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, unwrapTLS(c))
}

// trackState moves a connection to the queue for its new state.
func trackState(c net.Conn, state http.ConnState) {
	tracked, ok := unwrapTLS(c).(*conn)
	switch {
	case !ok:
	case state == http.StateActive: // net/http reports this state after it has read the headers
		tracked.endHeaders(unprotected)
	case state == http.StateIdle:
		tracked.awaitRequest()
	}
}

func unwrapTLS(c net.Conn) net.Conn {
	if secure, ok := c.(*tls.Conn); ok {
		return secure.NetConn()
	}
	return c
}

// Protect exempts the connection of a request from eviction until done is called. Until then, the request must hold a
// [Ticket] whenever it blocks. Protect does nothing if the connection is not from a [Listener].
func Protect(ctx context.Context) (done func()) {
	c, ok := ctx.Value(connKey{}).(*conn)
	if !ok {
		return func() {}
	}

	c.endHeaders(protected)

	// After the handler has returned, the server can still block on an unfinished body or a slow reader.
	return func() { c.endHeaders(unprotected) }
}
