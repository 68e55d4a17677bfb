package rpc

import "time"

// Target is the address of a request. Topic is always required. The Server field is also required to run a [Server].
type Target struct {
	// Exchange is the control exchange; "" means the transport's default.
	Exchange string
	// Topic is the name that all servers of a service share.
	Topic string
	// Server picks one server of the topic; "" leaves the choice to the broker.
	Server string
	// Namespace selects the endpoints with that namespace; "" selects endpoints that have no namespace.
	Namespace string
}

// Remote is a target together with the client and settings used to call it. Copy and modify it to derive another.
type Remote struct {
	Client *Client
	Target Target
	// Cap is the highest version that may be sent; the zero value means no limit. Calls to newer methods fail; they are
	// not downgraded.
	Cap Version
	// Timeout bounds a call whose context has no deadline; 0 means the client's default.
	Timeout time.Duration
	// Monitor asks the server for heartbeats while a call runs. If none arrives for this long, the call fails instead
	// of being resent. The call's deadline still applies. 0 disables monitoring; servers ignore values under two
	// seconds.
	Monitor time.Duration
}

// On returns a copy of the Remote that calls one specific server of the topic.
func (r Remote) On(server string) Remote {
	r.Target.Server = server
	return r
}

// CanSendVersion reports whether the cap allows requests of version v. It does not contact the server.
func (r Remote) CanSendVersion(v Version) bool { return r.Cap.Supports(v) }
