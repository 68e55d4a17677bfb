package controlplane

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// The deadline for background work is measured from the moment that shutdown was requested.
func TestStopLeavesTime(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		limit, drain, work time.Duration // shutdown timeout, time to drain requests, time of background work
		ends               time.Duration
		cut                bool
	}{
		"done in time":           {time.Minute, 2 * time.Second, 3 * time.Second, 5 * time.Second, false},
		"long report":            {time.Minute, 2 * time.Second, time.Hour, 55 * time.Second, true},
		"long request as well":   {time.Minute, 58 * time.Second, time.Hour, 58 * time.Second, true},
		"short limit":            {4 * time.Second, time.Second, time.Hour, 2 * time.Second, true},
		"no limit":               {0, time.Second, time.Hour, time.Hour + time.Second, false},
		"the rest takes no time": {time.Minute, 0, 0, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				var asked time.Time
				time.AfterFunc(time.Hour, func() { asked = time.Now(); cancel() })

				serve := func(ctx context.Context) error {
					<-ctx.Done()
					time.Sleep(tt.drain)
					return nil
				}

				finish := func(ctx context.Context) error {
					select {
					case <-ctx.Done():
						return ctx.Err()
					case <-time.After(tt.work):
						return nil
					}
				}

				var log strings.Builder
				err := serveThenFinish(ctx, tt.limit, slog.New(slog.NewTextHandler(&log, nil)), serve, finish)
				if took := time.Since(asked); err != nil || took != tt.ends {
					t.Errorf("%v after %s, want the end after %s", err, took, tt.ends)
				}
				if cut := strings.Contains(log.String(), "cut short"); cut != tt.cut {
					t.Errorf("cut short: %t, want %t", cut, tt.cut)
				}
			})
		})
	}
}

// The server's error must be returned once the background work has finished.
func TestFailedServerWaitsForBackgroundWork(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		broken, start := errors.New("no queue"), time.Now()
		err := serveThenFinish(t.Context(), time.Minute, slog.New(slog.DiscardHandler),
			func(context.Context) error { return broken },
			func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
		if took := time.Since(start); !errors.Is(err, broken) || errors.Is(err, context.DeadlineExceeded) || took != 55*time.Second {
			t.Errorf("%v after %s", err, took)
		}
	})
}
