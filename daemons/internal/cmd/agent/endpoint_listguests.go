package agent

import (
	"context"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/guestdir"
	"github.com/go-cyborg/cyborg/rpc"
)

// handleListGuests registers the handler of list_guests. dir holds libvirt's persistent guest definitions, which Nova
// keeps while a server is stopped.
func handleListGuests(ep *rpc.Endpoint, names []string, dir *guestdir.Directory) {
	cyborgrpc.ListGuests.Handle(ep, func(_ context.Context, a cyborgrpc.ListGuestsArgs) ([]cyborgrpc.Guest, error) {
		if err := checkOwnHost(names, a.Hostname); err != nil {
			return nil, toRemoteError(err)
		}
		return dir.ListGuests(time.Time{}), nil
	})
}
