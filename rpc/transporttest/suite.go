package transporttest

import (
	"testing"

	"github.com/go-cyborg/cyborg/rpc"
)

// Pair holds two transports connected to the same broker, as if in two processes.
type Pair struct {
	Client, Server rpc.Transport
	// Breaker injects broker and network faults; nil if the transport does not support that.
	Breaker Breaker
}

// Breaker injects faults into a broker.
type Breaker interface {
	// Cut closes every connection of both transports without warning.
	Cut(t *testing.T)
	// DeleteQueue deletes a queue even if it is in use.
	DeleteQueue(t *testing.T, name string)
}

// Case is one conformance test.
type Case struct {
	Name string
	// Breaks says that the case needs a [Breaker].
	Breaks bool
	Run    func(t *testing.T, p Pair)
}

// Cases returns the conformance tests: first for the transport alone, then for clients and servers that use it.
func Cases() []Case {
	return []Case{
		{Name: "a topic, a server and all servers are reached", Run: testRouting},
		{Name: "competing consumers share the work", Run: testCompetingConsumers},
		{Name: "expired messages are not delivered", Run: testExpiry},
		{Name: "messages without a queue are reported, and only those", Run: testUndeliverable},
		{Name: "every message is completed exactly once", Run: testCompletion},
		{Name: "what is not settled comes back, what is rejected does not", Run: testSettling},
		{Name: "a blocked receiver holds no more than its prefetch", Run: testBackPressure},
		{Name: "messages to one queue stay in order", Run: testOrder},
		{Name: "a reply queue ends with its listener", Run: testReplyQueueDeletedOnStop},
		{Name: "listening is told before and after a loss", Breaks: true, Run: testConnectionLoss},
		{Name: "a receiver that blocks hears of a loss", Breaks: true, Run: testLossWhileBlocked},
		{Name: "a deleted reply queue comes back", Breaks: true, Run: testReplyQueueRedeclared},

		{Name: "replies are never crossed", Run: testConcurrentCalls},
		{Name: "failures arrive with their class", Run: testFailures},
		{Name: "versions and namespaces are checked", Run: testVersions},
		{Name: "a monitored call outlives its monitor timeout while signs of life come", Run: testMonitor},
		{Name: "casts reach one server or all", Run: testCasts},
		{Name: "a repeated request is run once", Run: testDuplicates},
		{Name: "garbage is rejected and the consumer lives on", Run: testMalformedRequests},
		{Name: "a stopping server finishes what it began", Run: testDrain},
		{Name: "the request context goes through nested calls", Run: testNestedCalls},
		{Name: "a call without a server fails at once or waits for the route", Run: testRouteWait},
		{Name: "a call ends with its deadline", Run: testDeadline},
	}
}

// Run runs every case on a pair of transports returned by open. open must register their cleanup.
func Run(t *testing.T, open func(t *testing.T) Pair) {
	for _, c := range Cases() {
		t.Run(c.Name, func(t *testing.T) {
			p := open(t)
			if c.Breaks && p.Breaker == nil {
				t.Skip("this case needs a Breaker")
			}
			c.Run(t, p)
		})
	}
}
