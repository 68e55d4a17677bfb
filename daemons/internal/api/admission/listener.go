package admission

import (
	"crypto/tls"
	"net"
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
