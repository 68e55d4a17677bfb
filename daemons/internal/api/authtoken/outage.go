package authtoken

import (
	"context"
	"log/slog"
	"sync"
)

// outage tracks whether Keystone is unavailable and logs each change once.
type outage struct {
	mu   sync.Mutex
	down bool
}

func (o *outage) begin(ctx context.Context, log *slog.Logger, err error) {
	if o.setDown(true) {
		log.ErrorContext(ctx, "token validation failed; requests with uncached tokens get 503; "+
			"check that Keystone is running, and check the address and credentials in ["+section+"]", "error", err)
	}
}

func (o *outage) end(ctx context.Context, log *slog.Logger) {
	if o.setDown(false) {
		log.InfoContext(ctx, "token validation recovered")
	}
}

// setDown records whether Keystone is down and reports whether the value changed.
func (o *outage) setDown(down bool) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	changed := o.down != down
	o.down = down
	return changed
}
