package agent

import "sync/atomic"

// CallCounter lets the agent check in with a fake conductor that embeds it.
type CallCounter struct{ Calls atomic.Int64 }

//nolint:unused // Only the embedding type, in package agent_test, implements the whole interface.
func (c *CallCounter) countCalls() int64 { return c.Calls.Load() }
