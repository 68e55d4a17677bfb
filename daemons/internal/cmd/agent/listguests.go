package agent

import (
	"context"
	"slices"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/rpc"
)

// handleListGuests registers the handler of list_guests. dir holds libvirt's persistent guest definitions, which Nova
// keeps while a server is stopped.
func handleListGuests(ep *rpc.Endpoint, names []string, dir *guestDirectory) {
	cyborgrpc.ListGuests.Handle(ep, func(_ context.Context, a cyborgrpc.ListGuestsArgs) ([]cyborgrpc.Guest, error) {
		if err := checkOwnHost(names, a.Hostname); err != nil {
			return nil, toRemoteError(err)
		}
		return dir.readGuests(time.Time{}), nil
	})
}

// readGuests returns the result of readDomains in the form of list_guests.
func (g *guestDirectory) readGuests(since time.Time) []cyborgrpc.Guest {
	guests := []cyborgrpc.Guest{}
	domains, problems := g.readDomains(since)
	for _, d := range domains {
		guests = append(guests, cyborgrpc.Guest{Instance: d.Instance, Devices: d.devices})
	}
	for _, problem := range problems {
		guests = append(guests, cyborgrpc.Guest{Problem: problem.Error()})
	}
	return guests
}

// findGuest returns the instance that has been defined with a PCI function since a given time, or "" unless there is
// exactly one. An unreadable definition may have the function too. Older definitions are ignored, because that of a
// deleted or evacuated server stays while nova-compute is down.
func (g *guestDirectory) findGuest(address pci.Address, since time.Time) string {
	guests := slices.DeleteFunc(g.readGuests(since), func(guest cyborgrpc.Guest) bool {
		return guest.Problem == "" && !slices.Contains(guest.Devices, address.String())
	})
	if len(guests) != 1 {
		return ""
	}
	return guests[0].Instance
}
