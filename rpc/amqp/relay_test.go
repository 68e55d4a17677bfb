package amqp_test

import (
	"bytes"
	"net"
	"sync"
	"testing"
)

// relay is a TCP proxy that can drop or stall its connections.
type relay struct {
	listener net.Listener
	target   string

	mu     sync.Mutex
	frozen chan struct{} // non-nil while frozen; closed by thaw
	conns  map[net.Conn]bool
	wg     sync.WaitGroup

	marker []byte // see holdNext
	held   chan func()

	filter func(from net.Conn, chunk []byte) []byte // see setFilter
}

func newRelay(t *testing.T, target string) *relay {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &relay{listener: l, target: target, conns: map[net.Conn]bool{}}
	r.wg.Add(1)
	go r.accept()
	t.Cleanup(r.close)
	return r
}

// close stops the relay. It may be called more than once.
func (r *relay) close() {
	r.thaw()
	r.listener.Close()
	r.cut()
	r.wg.Wait()
}

func (r *relay) address() string { return r.listener.Addr().String() }

func (r *relay) accept() {
	defer r.wg.Done()
	for {
		in, err := r.listener.Accept()
		if err != nil {
			return
		}
		out, err := net.Dial("tcp", r.target)
		if err != nil {
			in.Close()
			continue
		}
		r.mu.Lock()
		r.conns[in], r.conns[out] = true, true
		r.mu.Unlock()
		r.wg.Add(2)
		go r.pump(in, out)
		go r.pump(out, in)
	}
}

func (r *relay) pump(from, to net.Conn) {
	defer r.wg.Done()
	defer func() {
		from.Close()
		to.Close()
		r.mu.Lock()
		delete(r.conns, from)
		r.mu.Unlock()
	}()
	buf := make([]byte, 64<<10)
	for {
		n, err := from.Read(buf)
		r.mu.Lock()
		frozen, filter := r.frozen, r.filter
		r.mu.Unlock()
		if frozen != nil {
			<-frozen
		}
		chunk := buf[:n]
		if filter != nil {
			chunk = filter(from, chunk)
		}
		if len(chunk) > 0 && !r.hold(chunk, to) {
			if _, err := to.Write(chunk); err != nil {
				return
			}
		}
		if err != nil {
			return
		}
	}
}

// setFilter makes the relay forward the result of filter in place of each chunk of data. Nil removes the filter.
func (r *relay) setFilter(filter func(from net.Conn, chunk []byte) []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.filter = filter
}

// holdNext holds back the next chunk of data that contains marker, while later data passes. The channel receives a
// function that forwards the chunk.
func (r *relay) holdNext(marker string) <-chan func() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.marker, r.held = []byte(marker), make(chan func(), 1)
	return r.held
}

// hold reports whether it has held back the chunk.
func (r *relay) hold(chunk []byte, to net.Conn) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.marker == nil || !bytes.Contains(chunk, r.marker) {
		return false
	}
	r.marker, chunk = nil, bytes.Clone(chunk)
	r.held <- func() { to.Write(chunk) }
	return true
}

// cut closes every connection.
func (r *relay) cut() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for c := range r.conns {
		c.Close()
	}
}

// freeze stalls all traffic without closing the connections.
func (r *relay) freeze() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.frozen == nil {
		r.frozen = make(chan struct{})
	}
}

// thaw resumes traffic after freeze.
func (r *relay) thaw() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.frozen != nil {
		close(r.frozen)
		r.frozen = nil
	}
}
