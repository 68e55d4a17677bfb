package store

import (
	"context"
	"database/sql/driver"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/lib/pq"
)

// postgresConnector creates connections that honor a deadline even if the server hangs. On its own, lib/pq only sends a
// cancel request over a second connection and keeps reading.
type postgresConnector struct{ dsn string }

// Connect implements driver.Connector.
func (c postgresConnector) Connect(ctx context.Context) (driver.Conn, error) {
	connector, err := pq.NewConnector(c.dsn)
	if err != nil {
		return nil, err
	}
	d := &cancelDialer{}
	connector.Dialer(d)
	conn, err := connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	d.markEstablished()
	all, ok := conn.(postgresDriverConn)
	if !ok {
		return nil, errors.Join(errors.New("lib/pq: the connection lacks a method"), conn.Close())
	}
	return postgresConn{all, d}, nil
}

// postgresDriverConn lists the interfaces that lib/pq's connections implement.
type postgresDriverConn interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ConnPrepareContext
	driver.ExecerContext
	driver.QueryerContext
	driver.NamedValueChecker
	driver.Pinger
	driver.SessionResetter
	driver.Validator
}

// postgresConn applies the caller's deadline to the start of a transaction. lib/pq alone ignores the deadline until the
// first statement.
type postgresConn struct {
	postgresDriverConn
	dialer *cancelDialer
}

// BeginTx implements driver.ConnBeginTx.
func (c postgresConn) BeginTx(ctx context.Context, opts driver.TxOptions) (driver.Tx, error) {
	stop := context.AfterFunc(ctx, c.dialer.interrupt)
	defer stop()
	return c.postgresDriverConn.BeginTx(ctx, opts)
}

// Driver implements driver.Connector.
func (c postgresConnector) Driver() driver.Driver { return &pq.Driver{} }

// cancelGrace is the time that a cancelled query gets to finish.
const cancelGrace = 2 * time.Second

// cancelDialer is the dialer of one connection. After the connection is established, lib/pq dials again only to cancel
// a query.
type cancelDialer struct {
	mu          sync.Mutex
	conn        net.Conn // the main connection, or the latest attempt to establish it
	cancellable bool
}

func (d *cancelDialer) markEstablished() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cancellable = true
}

// interrupt sets a read deadline that ends the current query. The connection is not reused, so the deadline is never
// reset.
func (d *cancelDialer) interrupt() {
	d.mu.Lock()
	defer d.mu.Unlock()
	_ = d.conn.SetReadDeadline(time.Now().Add(cancelGrace))
}

// DialContext implements pq.DialerContext.
func (d *cancelDialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	d.mu.Lock()
	cancelling := d.cancellable
	d.mu.Unlock()
	if cancelling {
		d.interrupt()
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err == nil && !cancelling {
		d.mu.Lock()
		d.conn = conn
		d.mu.Unlock()
	}
	return conn, err
}

// Dial implements pq.Dialer.
func (d *cancelDialer) Dial(network, address string) (net.Conn, error) {
	return d.DialContext(context.Background(), network, address)
}

// DialTimeout implements pq.Dialer.
func (d *cancelDialer) DialTimeout(network, address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return d.DialContext(ctx, network, address)
}
