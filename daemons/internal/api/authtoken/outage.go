package authtoken

import (
	"context"
	"log/slog"
	"sync"
)

// outage is whether Keystone can be asked. It says so once when that changes.
type outage struct {
	mu  sync.Mutex
	now bool
}

func (o *outage) begin(ctx context.Context, log *slog.Logger, err error) {
	if o.change(true) {
		log.ErrorContext(ctx, "tokens cannot be checked: requests with tokens that are not remembered get 503; "+
			"see that Keystone runs, and check address and credentials in ["+section+"]", "error", err)
	}
}

func (o *outage) end(ctx context.Context, log *slog.Logger) {
	if o.change(false) {
		log.InfoContext(ctx, "tokens can be checked again")
	}
}

// change reports whether that is news.
func (o *outage) change(now bool) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	news := o.now != now
	o.now = now
	return news
}
