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

// Bounds of running a transaction again.
const (
	// maxAttempts ends a series of conflicts, or of lost connections: a server
	// that comes back meets all its clients at once, and what was lost before
	// must not count against the conflicts of then.
	maxAttempts = 8
	firstPause  = 5 * time.Millisecond
	maxPause    = 250 * time.Millisecond
	// retryFor ends the attempts early when each of them waits for the
	// server's own lock timeout.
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
	// again is set when an earlier attempt ended in COMMIT without an answer:
	// its writes may be there.
	again bool
	// bare is set where each statement is a transaction of its own.
	bare bool
	// wrote is set when a statement that writes was sent.
	wrote bool
}

// querier runs statements: a transaction, or a connection outside of one.
type querier interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	SelectContext(ctx context.Context, dest any, query string, args ...any) error
	GetContext(ctx context.Context, dest any, query string, args ...any) error
}

// errChanged says that two statements saw different times.
var errChanged = errors.New("the rows changed between two statements")

// write runs fn in a transaction at READ COMMITTED and again, from its
// beginning, as long as the engine reports a conflict or a connection that is
// of no more use.
// fn must therefore touch nothing but the transaction and its own results.
func (s *Store) write(ctx context.Context, op string, fn func(*tx) error) error {
	if s.d.oneWriter {
		select {
		case s.writer <- struct{}{}:
			defer func() { <-s.writer }()
		case <-ctx.Done():
			return wrap(ctx, op, sql.ErrTxDone)
		}
	}
	return s.run(ctx, op, &writeOptions, fn)
}

// writeOne is [Store.write] for an fn with one statement that writes, which needs no transaction around it. Where an
// attempt was not answered the next one sees again.
func (s *Store) writeOne(ctx context.Context, op string, fn func(*tx) error) error {
	if s.d.oneWriter {
		return s.write(ctx, op, fn)
	}
	return s.run(ctx, op, nil, fn)
}

// read runs fn in a read-only transaction that sees one snapshot.
func (s *Store) read(ctx context.Context, op string, fn func(*tx) error) error {
	return s.run(ctx, op, &readOptions, fn)
}

// look runs fn, which reads, without a transaction around it. That saves the server three of four statements; one
// statement sees one snapshot all the same. Where fn finds that two do not fit together it returns errChanged, and is run
// in a transaction.
func (s *Store) look(ctx context.Context, op string, fn func(*tx) error) error {
	err := s.run(ctx, op, nil, fn)
	if errors.Is(err, errChanged) {
		return s.read(ctx, op, fn)
	}
	return err
}

func (s *Store) run(ctx context.Context, op string, opts *sql.TxOptions, fn func(*tx) error) error {
	start := time.Now()
	var unknown bool
	var conflicts, losses int
	for {
		var committing bool
		err := s.session(ctx, func(conn *sqlx.Conn) (err error) {
			committing, err = s.attempt(ctx, conn, op, opts, unknown, fn)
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
		if !retryable(err) || ctx.Err() != nil || *failures == maxAttempts || time.Since(start) > retryFor {
			return wrap(ctx, op, err)
		}
		unknown = unknown || committing && !isKind(err, Contention)
		s.log.LogAttrs(ctx, slog.LevelDebug, "running a transaction again",
			slog.String("op", op), slog.Int("failures", *failures), slog.Any("error", err))
		if (backoff.Policy{Initial: firstPause, Max: maxPause, Jitter: 1}).Wait(ctx, *failures) != nil {
			return wrap(ctx, op, err)
		}
	}
}

// attempt runs fn once; committing reports whether COMMIT had been sent.
func (s *Store) attempt(
	ctx context.Context, conn *sqlx.Conn, op string, opts *sql.TxOptions, unknown bool, fn func(*tx) error,
) (committing bool, err error) {
	t := &tx{s: s, op: op, again: unknown}
	if err := t.point(StageBegin, ""); err != nil {
		return false, err
	}
	if opts == nil {
		t.q, t.bare = conn, true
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
	if err := t.point(StageCommit, ""); err != nil {
		return false, err
	}
	if err := q.Commit(); err != nil {
		return true, err
	}
	return true, t.point(StageCommitted, "")
}

func (t *tx) point(stage Stage, query string) error {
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
	if err := t.point(StageWrite, query); err != nil {
		return 0, err
	}
	t.wrote = true
	res, err := t.q.ExecContext(ctx, query, args...)
	if err != nil {
		return 0, err
	}
	return res.RowsAffected()
}

// all reads every row into dest, a pointer to a slice of structs or scalars.
func (t *tx) all(ctx context.Context, dest any, query string, args ...any) error {
	query = t.s.d.rebind(query)
	if err := t.point(StageRead, query); err != nil {
		return err
	}
	return t.q.SelectContext(ctx, dest, query, args...)
}

// one reads at most one row into dest and reports whether there was one.
func (t *tx) one(ctx context.Context, dest any, query string, args ...any) (bool, error) {
	query = t.s.d.rebind(query)
	if err := t.point(StageRead, query); err != nil {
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
