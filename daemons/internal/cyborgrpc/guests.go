package cyborgrpc

import (
	"context"

	"github.com/go-cyborg/cyborg/rpc"
)

// ListGuests asks an agent which devices libvirt's guest definitions name. Older and Python agents return
// [rpc.ErrNoSuchMethod].
var ListGuests = rpc.NewMethod[ListGuestsArgs, []Guest]("list_guests", "1.0").Idempotent()

// ListGuestsArgs are the arguments of list_guests.
type ListGuestsArgs struct {
	Hostname string `json:"hostname"` // resource provider name; agents of other hosts reject the call
}

// Guest is a running or stopped guest of a host.
type Guest struct {
	Instance string   `json:"instance_uuid"`
	Devices  []string `json:"devices"` // PCI addresses, and UUIDs of mediated devices
	// IsCertain means that no renumbering can have changed what the addresses mean. Older agents never set it.
	IsCertain bool `json:"certain,omitempty"`
	// Alternatives holds what Devices would be if the definition had another date.
	Alternatives [][]string `json:"alternatives,omitempty"`
	// Problem, if set, says why some definitions are missing. The other fields are then empty.
	Problem string `json:"problem,omitempty"`
}

// ListGuests returns the guests of an agent's host. Its arguments are those of [AgentAPI.ListDrives].
func (a *AgentAPI) ListGuests(ctx context.Context, server, hostname string) ([]Guest, error) {
	return ListGuests.Call(ctx, a.remote.On(server), ListGuestsArgs{Hostname: hostname})
}
