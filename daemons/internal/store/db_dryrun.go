package store

import "context"

type dryRunKey struct{}

// WithDryRun returns a context in which each transaction runs all of its checks and is then rolled back. It suits only
// methods that use one transaction, because a later one does not see the changes of the first.
func WithDryRun(ctx context.Context) context.Context {
	return context.WithValue(ctx, dryRunKey{}, true)
}

func isDryRun(ctx context.Context) bool { return ctx.Value(dryRunKey{}) != nil }
