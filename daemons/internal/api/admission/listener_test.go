package admission

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"weak"
)

// closeDelay is how long net/http sleeps before it closes a connection whose request body is incomplete.
const closeDelay = 500 * time.Millisecond

// pipeListener is an in-memory listener, which lets synctest wait until the server has read everything.
type pipeListener chan net.Conn

func (l pipeListener) Close() error   { close(l); return nil }
func (l pipeListener) Addr() net.Addr { return &net.UnixAddr{} }

func (l pipeListener) Accept() (net.Conn, error) {
	if c, ok := <-l; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (l pipeListener) send(text string) net.Conn {
	client, server := net.Pipe()
	l <- server
	io.WriteString(client, text)
	synctest.Wait()
	return client
}

// startServer starts a server that reads only the bodies of POST requests. It protects all paths but /public.
func startServer(t *testing.T, b *Budget, maxConnections int) pipeListener {
	pipes := make(pipeListener)

	server := &http.Server{
		Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/public" {
				defer Protect(r.Context())()
			}
			if r.Method == http.MethodPost {
				io.Copy(io.Discard, r.Body)
			}
		}),
	}

	ConfigureServer(server)

	var serving sync.WaitGroup
	track := server.ConnState
	server.ConnState = func(c net.Conn, state http.ConnState) {
		track(c, state)

		if state == http.StateNew {
			serving.Add(1)
		}
		if state == http.StateClosed {
			serving.Done()
		}
	}

	go server.Serve(&Listener{Listener: pipes, Budget: b, MaxConnections: maxConnections})
	t.Cleanup(func() {
		server.Close()
		synctest.Wait()
		if b.Used() != 0 {
			t.Errorf("%d bytes remain charged", b.Used())
		}

		serving.Wait() // some connections are still in the close delay
	})

	return pipes
}

const (
	unfinishedGet  = "GET / HTTP/1.1\r\nHost: a\r\n"
	unfinishedPost = "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n"
)

// isServed sends the last two bytes of a request and reports whether a response arrives.
func isServed(c net.Conn) bool {
	io.WriteString(c, "\r\n")
	_, err := http.ReadResponse(bufio.NewReader(c), nil)
	return err == nil
}

func TestOldestStalledConnectionsAreClosed(t *testing.T) {
	large := unfinishedGet + "Cookie: " + strings.Repeat("c", 10000) + "\r\n"
	for reason, text := range map[Reason]string{UnfinishedHeaders: large, IdleConnection: large + "Content-Length: 2\r\n\r\n"} {
		synctest.Test(t, func(t *testing.T) {
			b := NewBudget(1 << 20)
			pipes := startServer(t, b, 0)
			admitted, small := pipes.send(unfinishedPost), pipes.send(unfinishedGet)

			var stalled []net.Conn
			for range 10 {
				stalled = append(stalled, pipes.send(text))
			}

			if b.Used() > b.Size() || b.Refusals(reason) != 7 {
				t.Errorf("%s: %d bytes used, %d connections closed", reason, b.Used(), b.Refusals(reason))
			}

			for i, c := range append(stalled, admitted, small) {
				if got := isServed(c); got != (i >= 7) {
					t.Errorf("%s: connection %d served: %t", reason, i, got)
				}
			}
		})
	}
}

func TestNewConnectionReplacesUnfinishedHeadersAtLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(DefaultSize)
		pipes := startServer(t, b, 2)
		conns := []net.Conn{pipes.send(unfinishedPost), pipes.send(unfinishedGet), pipes.send(unfinishedPost), pipes.send(unfinishedPost)}

		for i, want := range []bool{true, false, true, false} {
			if isServed(conns[i]) != want {
				t.Errorf("connection %d: want served = %t", i, want)
			}
		}

		if n := b.Refusals(ConnectionLimit); n != 1 {
			t.Errorf("%d refusals", n)
		}
	})
}

func TestUnprotectedRequestIsNotReplacedAtLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pipes := startServer(t, NewBudget(DefaultSize), 1)
		first := pipes.send("GET /public HTTP/1.1\r\nHost: a\r\n\r\n") // the server blocks until the response is read
		if isServed(pipes.send(unfinishedGet)) {
			t.Error("a connection beyond the limit is served")
		}

		if _, err := http.ReadResponse(bufio.NewReader(first), nil); err != nil {
			t.Errorf("the request in progress failed: %v", err)
		}
	})
}

func TestNewConnectionReplacesStalledPublicRequestAtLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pipes := startServer(t, NewBudget(DefaultSize), 2)
		admitted, stalled := pipes.send(unfinishedPost), pipes.send(strings.Replace(unfinishedPost, "/", "/public", 1))
		time.Sleep(replaceAfter)
		fresh := pipes.send(unfinishedGet)
		if got := [...]bool{isServed(fresh), isServed(admitted), isServed(stalled)}; got != [...]bool{true, true, false} {
			t.Errorf("the new, the protected and the stalled connection are served: %v", got)
		}
	})
}

func TestClosedConnectionFreesItsSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pipes := startServer(t, NewBudget(DefaultSize), 1)
		pipes.send(unfinishedPost).Close()
		synctest.Wait()
		if !isServed(pipes.send(unfinishedGet)) {
			t.Error("the next connection is not served")
		}
	})
}

func TestEvictedUploadFreesItsSlotAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(1 << 20)
		pipes := startServer(t, b, 5) // the budget holds only four of the uploads

		for range 10 {
			pipes.send(unfinishedGet + "Cookie: " + strings.Repeat("c", 10000) + "\r\nContent-Length: 2\r\n\r\n")
		}

		if !isServed(pipes.send(unfinishedGet)) {
			t.Error("the next connection is not served")
		}
		if n := b.Refusals(ConnectionLimit); n != 0 {
			t.Errorf("%d connections were refused at the limit, want 0", n)
		}
	})
}

func TestAbandonedUploadFreesItsSlotWithinTheCloseDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pipes := startServer(t, NewBudget(DefaultSize), 1)
		pipes.send(unfinishedGet + "Content-Length: 2\r\n\r\n").Close()

		time.Sleep(closeDelay)
		synctest.Wait()

		if !isServed(pipes.send(unfinishedGet)) {
			t.Error("the next connection is not served")
		}
	})
}

func TestHeadersAreFreedBeforeTheCloseDelay(t *testing.T) {
	for _, request := range []string{"POST /", "OPTIONS *"} {
		synctest.Test(t, func(t *testing.T) {
			var cookies []weak.Pointer[string]
			server := &http.Server{
				Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
					cookies = append(cookies, weak.Make(&r.Header["Cookie"][0]))
				}),
			}
			ConfigureServer(server)

			pipes := make(pipeListener)
			go server.Serve(&Listener{Listener: pipes, Budget: NewBudget(DefaultSize)})
			defer time.Sleep(closeDelay)
			defer server.Close()

			pipes.send(request + " HTTP/1.1\r\nHost: a\r\nCookie: c\r\nContent-Length: 1000000\r\n\r\n").Close()
			synctest.Wait()
			runtime.GC()

			if len(cookies) != 1 {
				t.Fatalf("%s: the handler ran %d times, want 1", request, len(cookies))
			}
			if cookies[0].Value() != nil {
				t.Errorf("%s: the headers are still in memory", request)
			}
		})
	}
}

func TestLargeStalledRequestsDoNotDisplaceHealthCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pipes := startServer(t, NewBudget(1<<20), 0)
		check := pipes.send("GET /public HTTP/1.1\r\nHost: a\r\n\r\n")

		for range 10 {
			pipes.send(unfinishedGet + "Cookie: " + strings.Repeat("c", 10000) + "\r\nContent-Length: 2\r\n\r\n")
		}

		if _, err := http.ReadResponse(bufio.NewReader(check), nil); err != nil {
			t.Errorf("the health check failed: %v", err)
		}
	})
}

func TestReusedConnectionDoesNotAccumulateCost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startServer(t, NewBudget(2*connectionCost), 0).send(unfinishedGet)
		for i := range 200 {
			if !isServed(c) {
				t.Fatalf("request %d failed", i)
			}
			io.WriteString(c, unfinishedGet)
		}
	})
}
