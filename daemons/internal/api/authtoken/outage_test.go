package authtoken_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/api"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
)

// TestConcurrentCallersShareValidation checks that one validation serves all callers, even if the first one cancels.
func TestConcurrentCallersShareValidation(t *testing.T) {
	t.Parallel()

	c := newCloud(t, map[string]string{"alice": member})
	asked, answer := make(chan struct{}), make(chan struct{})
	c.arrive = func(*http.Request) {
		close(asked) // panics on a second validation
		<-answer
	}

	a := c.open(t, "", nil)
	var callers sync.WaitGroup
	first, leave := context.WithCancel(t.Context())

	callers.Go(func() {
		r := httptest.NewRequest(http.MethodGet, "/v2/devices", nil).WithContext(first)
		r.Header.Set("X-Auth-Token", "alice")
		_, _ = a.Authenticate(r) // the result is irrelevant
	})

	<-asked

	for range 50 {
		callers.Go(func() {
			if caller, err := call(a, "GET", "/v2/devices", "X-Auth-Token", "alice"); err != nil || caller.Context.User != "u1" {
				t.Errorf("caller = %+v, %v; want user u1", caller, err)
			}
		})
	}

	leave()
	close(answer)
	callers.Wait()
	if got := c.takeRequests(); got != "alice" {
		t.Errorf("asked for %q", got)
	}
}

// TestOutage simulates a Keystone outage. Cached tokens must keep working. Uncached tokens must fail with an error
// other than ErrUnauthorized. The start and the end of the outage must each be logged once.
func TestOutage(t *testing.T) {
	t.Parallel()

	broken := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }
	for name, tt := range map[string]struct {
		begin, end func(*cloud)
		why        string
	}{
		"questions": {func(c *cloud) { c.serve = broken }, func(c *cloud) { c.serve = nil }, "keystone answered 502"},
		"no right":  {func(c *cloud) { c.serve = forbid }, func(c *cloud) { c.serve = nil }, "grant it the role service"},
		"log-in": {
			func(c *cloud) { c.own, c.noLogin = "revoked", true },
			func(c *cloud) { c.noLogin = false }, "log in with [keystone_authtoken]: keystone answered 401",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			c, log := newCloud(t, map[string]string{"alice": member, "bob": member}), &testutil.Buffer{}
			a := c.open(t, "", slog.New(slog.NewTextHandler(log, nil)))
			see := func(token string, want bool) {
				t.Helper()
				if _, err := call(a, "GET", "/v2/devices", "X-Auth-Token", token); (err == nil) != want || errors.Is(err, api.ErrUnauthorized) {
					t.Errorf("token %s: error = %v, want success %t and never ErrUnauthorized", token, err, want)
				}
			}

			see("alice", true)
			c.set(func() { tt.begin(c) })

			for range 3 {
				see("alice", true)
				see("bob", false)
			}

			text := log.Take()
			if strings.Count(text, "\n") != 1 || !strings.Contains(text, "level=ERROR") || !strings.Contains(text, tt.why) {
				t.Errorf("the log says\n%s, want one line with %s", text, tt.why)
			}

			c.set(func() { tt.end(c) })

			for range 600 { // outlast the delay after a failed login
				if _, err := call(a, "GET", "/v2/devices", "X-Auth-Token", "bob"); err == nil {
					break
				}
				time.Sleep(50 * time.Millisecond)
			}

			see("bob", true)
			see("alice", true)
			if after := log.Take(); strings.Count(after, "\n") != 1 || !strings.Contains(after, "recovered") || strings.Contains(text+after, "bob") {
				t.Errorf("afterwards the log says\n%s", after)
			}
		})
	}
}

func forbid(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }

// TestOwnTokenRevoked checks that the service transparently logs in again.
func TestOwnTokenRevoked(t *testing.T) {
	t.Parallel()

	c, log := newCloud(t, map[string]string{"alice": member, "bob": member}), &testutil.Buffer{}
	a := c.open(t, "", slog.New(slog.NewTextHandler(log, nil)))
	for _, token := range []string{"alice", "bob"} {
		if _, err := call(a, "GET", "/v2/devices", "X-Auth-Token", token); err != nil {
			t.Error(err)
		}
		c.set(func() { c.own = "revoked" })
	}

	if text := log.Take(); c.logins != 2 || text != "" {
		t.Errorf("%d log-ins, want 2; the log says %s", c.logins, text)
	}
}
