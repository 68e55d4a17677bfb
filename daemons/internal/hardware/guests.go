package hardware

import (
	"slices"
	"time"

	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
)

// Definition is the persistent libvirt definition of a running or stopped guest.
type Definition struct {
	Instance  string    `json:"instance_uuid"` // in lower case
	Name      string    `json:"name"`
	WrittenAt time.Time `json:"written_at"` // modification time of the file, by the host's clock
	Addresses []Address `json:"addresses"`
}

// Guest is a defined guest, with the functions for which it had no ARQ when its definition was read.
type Guest struct {
	Instance  string    `json:"instance_uuid"`
	Name      string    `json:"name"`
	Functions []Address `json:"functions"`
}

// FindGuests returns the guests of an inspection that have functions without an ARQ. held has the functions that each
// instance's ARQs hold, by lower-case UUID.
//
// The functions that a guest holds are left out, because its ARQs protect them, and Nova removes a definition before it
// deletes the ARQs. A delete therefore frees them at once. If the definition outlasts the ARQs, the next inspection finds it.
func (in Inspection) FindGuests(held map[string][]Address) (guests []Guest) {
	for _, d := range in.Definitions {
		guest := Guest{Instance: d.Instance, Name: d.Name}
		for _, function := range d.Addresses {
			if !slices.Contains(held[d.Instance], function) {
				guest.Functions = append(guest.Functions, function)
			}
		}
		if len(guest.Functions) > 0 {
			guests = append(guests, guest)
		}
	}
	return guests
}

// RestrictsBinds reports whether the status can make a function unbindable.
func (s Status) RestrictsBinds() bool {
	return s.Unusable() != nil || len(s.Guests) > 0 || s.Damage != ""
}

// ListGuestsOf returns the instances whose definitions name a function of a device without an ARQ.
func (s Status) ListGuestsOf(d *reconcile.Device) (instances []string) {
	addresses := ListAddresses(d)
	for _, g := range s.Guests {
		if slices.ContainsFunc(g.Functions, func(a Address) bool { return slices.Contains(addresses, a) }) {
			instances = append(instances, g.Instance)
		}
	}
	return instances
}

// ListGuests returns the guests in the form of [reconcile.HostFacts].
func (s Status) ListGuests() (guests []reconcile.Guest) {
	for _, g := range s.Guests {
		guest := reconcile.Guest{Instance: g.Instance, Name: g.Name}
		for _, function := range g.Functions {
			guest.Functions = append(guest.Functions, pci.Address(function))
		}
		guests = append(guests, guest)
	}
	return guests
}
