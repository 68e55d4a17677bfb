package store

import (
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"time"

	"github.com/jmoiron/sqlx"

	"github.com/go-cyborg/cyborg/internal/backoff"
)

// Limits for retrying a transaction.
const (
	// maxAttempts applies separately to conflicts and to lost connections. After a server restart, all clients
	// reconnect at once and their transactions conflict. Separate counts ensure that retries are left for those
	// conflicts.
	maxAttempts = 8
	firstPause  = 5 * time.Millisecond
	maxPause    = 250 * time.Millisecond
	// retryFor limits the total retry time. It matters when every attempt waits for the server's lock timeout.
	retryFor = 30 * time.Second
)

var (
	writeOptions = sql.TxOptions{Isolation: sql.LevelReadCommitted}
	readOptions  = sql.TxOptions{Isolation: sql.LevelRepeatableRead, ReadOnly: true}
)

// tx is one attempt of one transaction.
type tx struct {
	s  *Store
	q  querier
	op string
	n  int
	// maybeCommitted is set if an earlier attempt's COMMIT was not acknowledged, so its writes may have been applied.
	maybeCommitted bool
	// autocommit is set if each statement commits by itself.
	autocommit bool
	// wrote is set when a statement that writes was sent.
	wrote bool
}

// querier runs statements: a transaction, or a connection outside of one.
type querier interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	SelectContext(ctx context.Context, dest any, query string, args ...any) error
	GetContext(ctx context.Context, dest any, query string, args ...any) error
}

// errChanged reports that two statements saw inconsistent snapshots.
var errChanged = errors.New("the rows changed between two statements")

// write runs fn in a READ COMMITTED transaction and retries it after a conflict or a lost connection. fn must therefore
// modify only the transaction and its own results.
func (s *Store) write(ctx context.Context, op string, fn func(*tx) error) error {
	if s.d.oneWriter {
		select {
		case s.writer <- struct{}{}:
			defer func() { <-s.writer }()
		case <-ctx.Done():
			return wrapError(ctx, op, sql.ErrTxDone)
		}
	}
	return s.runWithRetry(ctx, op, &writeOptions, fn)
}

// writeOne is like [Store.write] for an fn with a single write, which needs no explicit transaction. After an
// unacknowledged write, the retry has maybeCommitted set.
func (s *Store) writeOne(ctx context.Context, op string, fn func(*tx) error) error {
	if s.d.oneWriter {
		return s.write(ctx, op, fn)
	}
	return s.runWithRetry(ctx, op, nil, fn)
}

// read runs fn in a read-only transaction that sees one snapshot.
func (s *Store) read(ctx context.Context, op string, fn func(*tx) error) error {
	return s.runWithRetry(ctx, op, &readOptions, fn)
}

// readWithoutTx runs a read-only fn without a transaction, which saves three of four statements. If fn finds that its statements
// saw inconsistent rows, it returns errChanged and is rerun in a transaction.
func (s *Store) readWithoutTx(ctx context.Context, op string, fn func(*tx) error) error {
	err := s.runWithRetry(ctx, op, nil, fn)
	if errors.Is(err, errChanged) {
		return s.read(ctx, op, fn)
	}
	return err
}

func (s *Store) runWithRetry(ctx context.Context, op string, opts *sql.TxOptions, fn func(*tx) error) error {
	start := time.Now()
	var unknown bool
	var conflicts, losses int
	for {
		var committing bool
		err := s.withConnection(ctx, func(conn *sqlx.Conn) (err error) {
			committing, err = s.runOnce(ctx, conn, op, opts, unknown, fn)
			return err
		})
		if err == nil {
			return nil
		}
		failures := &losses
		if isKind(err, Contention) {
			failures = &conflicts
		}
		*failures++
		if !isRetryable(err) || ctx.Err() != nil || *failures == maxAttempts || time.Since(start) > retryFor {
			return wrapError(ctx, op, err)
		}
		unknown = unknown || committing && !isKind(err, Contention)
		s.log.LogAttrs(ctx, slog.LevelDebug, "running a transaction again",
			slog.String("op", op), slog.Int("failures", *failures), slog.Any("error", err))
		if (backoff.Policy{Initial: firstPause, Max: maxPause, Jitter: 1}).Wait(ctx, *failures) != nil {
			return wrapError(ctx, op, err)
		}
	}
}

// runOnce runs fn once; committing reports whether COMMIT had been sent.
func (s *Store) runOnce(
	ctx context.Context, conn *sqlx.Conn, op string, opts *sql.TxOptions, unknown bool, fn func(*tx) error,
) (committing bool, err error) {
	t := &tx{s: s, op: op, maybeCommitted: unknown}
	if err := t.injectFault(StageBegin, ""); err != nil {
		return false, err
	}
	if opts == nil {
		t.q, t.autocommit = conn, true
		err := fn(t)
		return t.wrote, err
	}
	q, err := conn.BeginTxx(ctx, opts)
	if err != nil {
		return false, err
	}
	defer func() { _ = q.Rollback() }() // no effect after a commit
	t.q = q
	if err := fn(t); err != nil {
		return false, err
	}
	if err := t.injectFault(StageCommit, ""); err != nil {
		return false, err
	}
	if err := q.Commit(); err != nil {
		return true, err
	}
	return true, t.injectFault(StageCommitted, "")
}

func (t *tx) injectFault(stage Stage, query string) error {
	if t.s.fault == nil {
		return nil
	}
	p := Point{Op: t.op, Stage: stage, N: t.n, SQL: query}
	t.n++
	return t.s.fault(p)
}

// exec runs a statement and returns how many rows it matched.
func (t *tx) exec(ctx context.Context, query string, args ...any) (int64, error) {
	query = t.s.d.rebind(query)
	if err := t.injectFault(StageWrite, query); err != nil {
		return 0, err
	}
	t.wrote = true
	res, err := t.q.ExecContext(ctx, query, args...)
	if err != nil {
		return 0, err
	}
	return res.RowsAffected()
}

// selectAll reads every row into dest, a pointer to a slice of structs or scalars.
func (t *tx) selectAll(ctx context.Context, dest any, query string, args ...any) error {
	query = t.s.d.rebind(query)
	if err := t.injectFault(StageRead, query); err != nil {
		return err
	}
	return t.q.SelectContext(ctx, dest, query, args...)
}

// selectOne reads at most one row into dest and reports whether there was one.
func (t *tx) selectOne(ctx context.Context, dest any, query string, args ...any) (bool, error) {
	query = t.s.d.rebind(query)
	if err := t.injectFault(StageRead, query); err != nil {
		return false, err
	}
	err := t.q.GetContext(ctx, dest, query, args...)
	if errors.Is(err, sql.ErrNoRows) {
		return false, nil
	}
	return err == nil, err
}

// now is the parameter for created_at and updated_at.
func (t *tx) now() any { return t.s.d.time(t.s.now()) }
