package peerstack

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
)

// Nova is a stub of the compute API that accepts and records every external event. It knows no servers.
type Nova struct {
	URL string

	mu     sync.Mutex
	events []string
	during func()
}

func newNova(t *testing.T) *Nova {
	t.Helper()
	n := &Nova{}
	server := httptest.NewServer(n)
	t.Cleanup(server.Close)
	n.URL = server.URL
	return n
}

// ServeHTTP implements [http.Handler].
func (n *Nova) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	raw, _ := io.ReadAll(r.Body)
	w.Header().Set("Content-Type", "application/json")
	if strings.HasPrefix(r.URL.Path, "/v2.1/servers") {
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprint(w, `{"itemNotFound": {"code": 404, "message": "Instance could not be found."}}`)
		return
	}
	if r.Method != http.MethodPost {
		fmt.Fprintf(w, `{"version": {"id": "v2.1", "status": "CURRENT", "version": "2.96", "min_version": "2.1", `+
			`"links": [{"rel": "self", "href": "%s/v2.1/"}]}}`, n.URL)
		return
	}
	n.mu.Lock()
	n.events = append(n.events, string(raw))
	during := n.during
	n.mu.Unlock()
	if during != nil {
		during()
	}
	_, _ = w.Write(raw)
}

// Events returns the bodies of the event requests received so far.
func (n *Nova) Events() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.events)
}

// During sets a function that is called for each event before the response is sent. nil removes it.
func (n *Nova) During(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.during = f
}
