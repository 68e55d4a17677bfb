package rpc

import "context"

// Interceptor wraps every call on a client or server, for metrics, access logs and tracing. It calls next, usually
// once, with ctx or a derived context, and may replace the returned error. It has no access to the payload. On a
// client, next returns when the reply arrives; on a server, when the handler returns.
//
// Interceptors of different calls run concurrently. next runs the inner interceptors and the handler in the calling
// goroutine. An interceptor may call next in a new goroutine and return without waiting. It must then return an error;
// otherwise the caller receives an empty result.
type Interceptor func(ctx context.Context, c CallInfo, next func(context.Context) error) error

// CallInfo describes a call to an [Interceptor].
type CallInfo struct {
	Side      Side
	Kind      Kind
	Target    Target
	Method    string
	Version   Version
	MessageID string // "" for casts
	RequestID string
}

// Side indicates whether an [Interceptor] runs on the client or the server.
type Side string

// Values of [Side].
const (
	SideClient Side = "client"
	SideServer Side = "server"
)

// Kind is the kind of a request. On a server, a fanout cast appears as [KindCast].
type Kind string

// Values of [Kind].
const (
	KindCall    Kind = "call"
	KindCast    Kind = "cast"
	KindCastAll Kind = "cast_all"
)

// runInterceptors calls the interceptors from the first to the last, then f.
func runInterceptors(ctx context.Context, in []Interceptor, c CallInfo, f func(context.Context) error) error {
	if len(in) == 0 {
		return f(ctx)
	}
	return in[0](ctx, c, func(ctx context.Context) error { return runInterceptors(ctx, in[1:], c, f) })
}
