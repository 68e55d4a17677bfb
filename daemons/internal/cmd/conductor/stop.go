package conductor

import (
	"context"
	"errors"
	"log/slog"
	"time"
)

// closeReserve is the part of the shutdown timeout that is reserved for closing the message bus and the database.
const closeReserve = 5 * time.Second

// serveThenFinish calls serve until ctx ends and then calls finish to drain background work. If limit, the shutdown
// timeout, is not 0, finish is canceled early enough for the remaining parts to close. This is safe: a host's next
// report completes an interrupted one, and the sweep resolves interrupted binds.
func serveThenFinish(ctx context.Context, limit time.Duration, log *slog.Logger, serve, finish func(context.Context) error) error {
	asked := make(chan time.Time, 1)
	unasked := context.AfterFunc(ctx, func() { asked <- time.Now() })
	served := serve(ctx)
	from := time.Now()
	if !unasked() {
		from = <-asked
	}
	closing := context.WithoutCancel(ctx)
	if limit > 0 {
		var cancel context.CancelFunc
		closing, cancel = context.WithDeadline(closing, from.Add(max(limit-closeReserve, limit/2)))
		defer cancel()
	}
	finished := finish(closing)
	if errors.Is(finished, context.DeadlineExceeded) {
		log.Warn("shutdown timeout cut short background work; later reports and sweeps will resolve it", "limit", limit)
		finished = nil
	}
	return errors.Join(served, finished)
}
