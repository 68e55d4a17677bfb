package store

import (
	"context"
	"database/sql/driver"

	"github.com/jmoiron/sqlx"
)

// busyConnections limits the concurrent transactions of a Store. A larger pool size overrides it. More connections do
// not increase throughput, and MariaDB allows only 151 in total by default.
const busyConnections = 10

// maxConnections is the number of connections that may be open at once, each with one transaction; 0 means no limit.
func (c Config) maxConnections() int {
	if c.Unlimited {
		return 0
	}
	return min(max(busyConnections, c.PoolSize), c.PoolSize+c.Overflow)
}

// withConnection calls fn with a connection. If fn's error shows that the connection is unusable, the connection is
// discarded. Idle connections are discarded too, because they might lead to the same server. SQLite connections are
// never discarded, because that would destroy an in-memory database.
func (s *Store) withConnection(ctx context.Context, fn func(*sqlx.Conn) error) error {
	conn, err := s.db.Connx(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // returns the connection to the pool unless it was discarded
	err = fn(conn)
	if s.d.name != "sqlite" && endsSession(err) {
		_ = conn.Raw(func(any) error { return driver.ErrBadConn })
		s.db.SetMaxIdleConns(0)
		s.db.SetMaxIdleConns(s.idle)
	}
	return err
}
