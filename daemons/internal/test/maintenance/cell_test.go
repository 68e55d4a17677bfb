//go:build integration && linux

package maintenance

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
	"github.com/go-cyborg/cyborg/internal/testserver"
)

// Each client dials a name that resolves to firstAddress, where a relay leads to the server.
const (
	firstAddress  = "127.0.0.2"
	secondAddress = "127.0.0.3"
)

// idleConnections is the number of concurrent calls before an event.
const idleConnections = 4

// callLimit ends a call that none of the client's own limits has ended.
const callLimit = 45 * time.Second

// untrustedLimit ends a call that waits for a trusted broker.
const untrustedLimit = 5 * time.Second

// cell is one event on one kind of connection. It has its own client, name, relay and TLS files.
type cell struct {
	*testing.T
	kind       kind
	server     server
	authority  *testserver.Authority
	host, port string
	relay      *testserver.Relay
	// caFile, certFile and keyFile are the client's TLS files.
	caFile, certFile, keyFile string
	log                       testutil.Buffer
	logger                    *slog.Logger

	// send makes one call. A call with the ID "" is not counted.
	send func(ctx context.Context, id string) error
	// countApplied returns how often the server has carried out a call.
	countApplied func(id string) int
	// beforeResponse runs once, when the server is certain to carry out a call and has not answered yet.
	beforeResponse atomic.Pointer[func()]
	openStack      openStackState
	// allowedRepeats is how often a call may be carried out again.
	allowedRepeats atomic.Int32

	mu      sync.Mutex
	current string           // ID of the latest call
	results map[string]error // by ID
	applied map[string]int   // by ID
}

var cellCount atomic.Int32

// newCell returns a cell whose client has several idle connections.
func newCell(t *testing.T, k kind, s server, a *testserver.Authority) *cell {
	dir := t.TempDir()
	c := &cell{
		T:         t,
		kind:      k,
		server:    s,
		authority: a,
		host:      fmt.Sprintf("cell%d.%s", cellCount.Add(1), zone),
		caFile:    filepath.Join(dir, "ca.pem"),
		certFile:  filepath.Join(dir, "client.pem"),
		keyFile:   filepath.Join(dir, "client.key"),
		results:   map[string]error{},
		applied:   map[string]int{},
	}

	c.logger = slog.New(slog.NewTextHandler(&c.log, nil))
	c.countApplied = c.countNoted
	c.relay = testserver.NewRelayAt(t, firstAddress+":0", s.address)
	_, c.port, _ = net.SplitHostPort(c.relay.Address())
	addresses.Store(c.host, firstAddress)
	c.installFiles(a)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("log of the client:\n%s", &c.log)
		}
	})

	k.connect(c)
	testutil.Retry(t, 2*time.Minute, c.warmUp) // the machine is busy while all cells start
	return c
}

func (c *cell) warmUp() error {
	ctx, cancel := context.WithTimeout(c.Context(), callLimit)
	defer cancel()

	errs := make([]error, idleConnections)
	var calls sync.WaitGroup
	for i := range errs {
		calls.Go(func() { errs[i] = c.send(ctx, "") })
	}

	calls.Wait()
	return errors.Join(errs...)
}

func (c *cell) address() string { return net.JoinHostPort(c.host, c.port) }

// installFiles gives the client the CA and the client certificate of an authority.
func (c *cell) installFiles(a *testserver.Authority) {
	c.write(c.caFile, a.Read("ca.pem"))
	c.write(c.certFile, a.Read("client.pem"))
	c.write(c.keyFile, a.Read("client.key"))
}

func (c *cell) write(path string, text []byte) { testutil.Must(c, os.WriteFile(path, text, 0o600)) }

// call makes a call with a new ID. Only one may run at a time.
func (c *cell) call(limit time.Duration) error {
	c.mu.Lock()
	id := fmt.Sprintf("%s-%d", c.host, len(c.results))
	c.current = id
	c.mu.Unlock()

	ctx, cancel := context.WithTimeout(c.Context(), limit)
	defer cancel()

	err := c.send(ctx, id)

	c.mu.Lock()
	defer c.mu.Unlock()

	c.results[id] = err
	return err
}

// expectSuccess makes enough calls to use every idle connection.
func (c *cell) expectSuccess() {
	c.Helper()
	for i := range 6 {
		if err := c.call(callLimit); err != nil {
			c.Fatalf("call %d: %v", i, err)
		}
	}
}

// expectOneFailureAtMost allows the first call to fail, because it goes to a dead connection.
func (c *cell) expectOneFailureAtMost() {
	c.Helper()
	if err := c.call(callLimit); err != nil {
		c.Logf("the call on the dead connection failed: %v", err)
	}
	c.expectSuccess()
}

// closeConnections closes the client's connections, and gives it time to notice.
func (c *cell) closeConnections() {
	c.relay.Cut()
	time.Sleep(300 * time.Millisecond)
}

// cutAtResponse closes each open connection at its next response. net/http may send a repeatable call on every one of
// them. There can be more than idleConnections, because net/http keeps a connection that it dialed for a call even if
// that call used another.
func (c *cell) cutAtResponse() {
	c.relay.CutAtResponse()
	if c.kind.isRepeatable {
		c.allowedRepeats.Store(int32(c.relay.CountConnections()))
	}
}

// expectSuccessAfterGap starts a call, and ends the gap one second later.
func (c *cell) expectSuccessAfterGap(endGap func()) {
	c.Helper()

	result := make(chan error, 1)
	go func() { result <- c.call(callLimit) }()

	select {
	case err := <-result:
		c.Fatalf("the call ended during the gap: %v", err)
	case <-time.After(time.Second):
	}

	endGap()
	testutil.Must(c, <-result)
	c.expectSuccess()
}

// expectUntrusted checks that the client rejects the server's certificate.
func (c *cell) expectUntrusted() {
	c.Helper()
	err := c.call(untrustedLimit)
	if err == nil || !strings.Contains(err.Error()+c.log.String(), "unknown authority") {
		c.Errorf("call to a server of another authority: %v", err)
	}
}

// noteApplied records that the server is carrying out a call.
func (c *cell) noteApplied(id string) {
	c.mu.Lock()
	c.applied[id]++
	c.mu.Unlock()
	c.runBeforeResponse()
}

func (c *cell) runBeforeResponse() {
	if hook := c.beforeResponse.Swap(nil); hook != nil {
		(*hook)()
	}
}

func (c *cell) currentID() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.current
}

func (c *cell) countNoted(id string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.applied[id]
}

// checkApplied checks that each successful call was carried out, and that no call was repeated more often than allowed.
func (c *cell) checkApplied() {
	limit := 1 + int(c.allowedRepeats.Load())
	for id, err := range c.results {
		n := c.countApplied(id)
		if n > limit || (err == nil && n == 0) {
			c.Errorf("call %s was applied %d times and returned %v", id, n, err)
		}
	}

	if c.beforeResponse.Load() != nil {
		c.Error("the event did not take place")
	}
}
