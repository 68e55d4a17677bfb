package admission

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
)

// Listener charges connections to a budget. Its server needs [ConfigureServer].
type Listener struct {
	net.Listener
	Budget *Budget
	// MaxConnections limits open connections; 0 sets no limit. At the limit, a new connection replaces one with
	// unfinished headers, or else one that has been unprotected for a second. If there is none, the new connection is
	// closed, so that the client tries another server.
	MaxConnections int
	// TLS, if not nil, makes the listener serve TLS.
	TLS *tls.Config

	open int // guarded by Budget.mu
}

// Accept implements [net.Listener].
func (l *Listener) Accept() (net.Conn, error) {
	for {
		raw, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}

		c := &conn{Conn: raw, listener: l}
		excess := l.addConn(c)
		if excess != nil {
			_ = excess.Conn.Close()
		}

		switch {
		case excess == c:
		case l.TLS != nil:
			return tls.Server(c, l.TLS), nil
		default:
			return c, nil
		}
	}
}

// addConn starts to account for c. At the connection limit it returns the connection to close, which may be c.
func (l *Listener) addConn(c *conn) (excess *conn) {
	b := l.Budget

	b.mu.Lock()
	defer b.unlockAndEvict()

	if l.MaxConnections > 0 && l.open >= l.MaxConnections {
		if excess = b.replaceLocked(); excess == nil {
			b.refusals[ConnectionLimit]++
			return c
		}
	}

	l.open++
	c.moveLocked(smallHeaders)
	return excess
}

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
