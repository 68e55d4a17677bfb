package placementtest

import (
	"net/http"

	"github.com/go-cyborg/cyborg/reconcile/placement/memory"
	"github.com/go-cyborg/cyborg/reconcile/reconciletest"
)

// Handler serves a [reconciletest.Placement] over HTTP; see [memory.Handler].
type Handler = memory.Handler

// New returns a handler for a Placement. If the Placement is nil, an empty one is created.
func New(p *reconciletest.Placement) *Handler { return memory.New(p) }

// Client returns an HTTP client that calls h without a network; see [memory.Client].
func Client(h http.Handler) *http.Client { return memory.Client(h) }
