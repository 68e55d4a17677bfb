package store

import (
	"cmp"
	"context"
)

// queryList returns the rows of one statement, which needs no transaction.
func queryList[R any](ctx context.Context, s *Store, op, query string, args ...any) (rows []R, err error) {
	err = s.readWithoutTx(ctx, op, func(t *tx) error {
		rows = nil
		return t.selectAll(ctx, &rows, query, args...)
	})
	return rows, err
}

// queryRow is like [queryList] for one row. If there is none, it returns missing, which may be nil.
func queryRow[R any](ctx context.Context, s *Store, op string, missing error, query string, args ...any) (row R, err error) {
	rows, err := queryList[R](ctx, s, op, query, args...)
	if err != nil || len(rows) == 0 {
		return row, cmp.Or(err, missing)
	}
	return rows[0], nil
}

// queryExtension is like [queryList], but returns [ErrNoExtensions] without the extension tables.
func queryExtension[R any](ctx context.Context, s *Store, op, query string, args ...any) ([]R, error) {
	if present, err := s.HasExtensions(ctx); !present {
		return nil, cmp.Or(err, ErrNoExtensions)
	}
	return queryList[R](ctx, s, op, query, args...)
}
