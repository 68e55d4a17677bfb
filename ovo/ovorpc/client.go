package ovorpc

import (
	"context"
	"encoding/json"

	"github.com/go-cyborg/cyborg/ovo"
	"github.com/go-cyborg/cyborg/rpc"
)

// Client is an [ovo.Indirection] that runs object methods in a remote service. It is safe for concurrent use
// and has no state of its own.
//
// It returns the errors of [rpc.Method.Call]: a [*rpc.VersionCapError] if Remote's cap is too low, remote failures
// mapped by the rpc client's exception table, timeouts and undeliverable requests. It adds no retries or fallbacks.
type Client struct {
	Methods Methods
	Remote  rpc.Remote
	// Reads reports whether a class method has no side effects, so that its request may be resent. If Reads is nil, no
	// class method is resent.
	Reads func(object, method string) bool
}

var _ ovo.Indirection = (*Client)(nil)

// Allowed returns a [*rpc.VersionCapError] if the remote's cap does not allow object operations. It does not contact
// the server.
func (c *Client) Allowed() error { return c.Methods.ClassAction.Allowed(c.Remote) }

// ObjectClassActionVersions implements [ovo.Indirection].
func (c *Client) ObjectClassActionVersions(ctx context.Context, object, method string, versions ovo.Manifest, args, kwargs json.RawMessage) (json.RawMessage, error) {
	m := c.Methods.ClassAction
	if c.Reads != nil && c.Reads(object, method) {
		m = m.Idempotent()
	}
	return m.Call(ctx, c.Remote, ClassActionArgs{Object: object, Method: method, Versions: versions, Args: args, Kwargs: kwargs})
}

// ObjectAction implements [ovo.Indirection].
func (c *Client) ObjectAction(ctx context.Context, object json.RawMessage, method string, args, kwargs json.RawMessage) (json.RawMessage, error) {
	return c.Methods.Action.Call(ctx, c.Remote, ActionArgs{Object: object, Method: method, Args: args, Kwargs: kwargs})
}

// ObjectBackportVersions implements [ovo.Indirection].
func (c *Client) ObjectBackportVersions(ctx context.Context, object json.RawMessage, versions ovo.Manifest) (json.RawMessage, error) {
	return c.Methods.Backport.Call(ctx, c.Remote, BackportArgs{Object: object, Versions: versions})
}
