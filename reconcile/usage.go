package reconcile

import (
	"fmt"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/pci"
)

// Blocker is a use of a PCI function that prevents the use of another.
type Blocker struct {
	// Holder has no ARQ if the function awaits cleanup, or if its instance has only an allocation.
	Holder
	Address  pci.Address
	Conflict pci.Conflict
}

// String names the function, the reason and the holder. It is meant for operators, not for tenants.
func (b *Blocker) String() string {
	switch {
	case b.ARQ != "":
		return fmt.Sprintf("%s (%s), held by instance %s with ARQ %s", b.Address, b.Conflict, b.Instance, b.ARQ)
	case b.Instance != "":
		return fmt.Sprintf("%s (%s), allocated to instance %s", b.Address, b.Conflict, b.Instance)
	}
	return fmt.Sprintf("%s (%s), which awaits cleanup", b.Address, b.Conflict)
}

// Usage indexes the PCI functions of a host, to find the attach handles that conflict with those in use.
type Usage struct {
	topology  pci.Topology
	functions map[int64]*function // by handle ID

	// With these two maps, the time to find a conflict does not depend on the size of the host.
	byAddress  map[pci.Address][]*function
	byRelative map[pci.Address][]*function // by each address in their relatives
}

// function is an attach handle that names a PCI function.
type function struct {
	pci.Use
	handle     int64
	deployable *Deployable
	relatives  []pci.Address // the other members of its IOMMU group, and its parent
	unusable   CauseCode
	// isTaken means that no new bind gets the function.
	isTaken bool
	// holder is set if the function is in use, and so blocks those that conflict with it. It is then also taken.
	holder *Holder
}

// NewUsage indexes the stored facts of a host. It ignores the facts from Placement.
func NewUsage(f *HostFacts) *Usage {
	handles := countHandles(f.Devices)
	u := &Usage{
		topology:   f.Topology,
		functions:  make(map[int64]*function, handles),
		byAddress:  make(map[pci.Address][]*function, handles),
		byRelative: map[pci.Address][]*function{},
	}
	for i := range f.Devices {
		d := &f.Devices[i]
		for k := range d.Deployables {
			p := &d.Deployables[k]
			for _, h := range p.Handles {
				use, isFunction := useOf(&h)
				if !isFunction {
					continue
				}
				u.add(&function{Use: use, handle: h.ID, deployable: p, unusable: f.checkUsable(&h)})
				if holders := f.Holders[h.ID]; len(holders) > 0 {
					u.hold(h.ID, holders[0])
				} else if h.Held() || d.awaitsCleanup() {
					u.hold(h.ID, Holder{})
				}
			}
		}
	}
	return u
}

func countHandles(devices []Device) (handles int) {
	for i := range devices {
		for k := range devices[i].Deployables {
			handles += len(devices[i].Deployables[k].Handles)
		}
	}
	return handles
}

func useOf(h *Handle) (pci.Use, bool) {
	if address, ok := parsePlainAddress(h.Info); ok && h.Type == arq.HandlePCI {
		return pci.Use{Address: address}, true
	}
	return arq.UseOf(h.Type, h.Info, "")
}

// add indexes a function.
func (u *Usage) add(fn *function) {
	for _, member := range u.topology.Group(fn.Address) {
		if member != fn.Address {
			fn.relatives = append(fn.relatives, member)
		}
	}
	if parent, hasParent := u.topology.Parent(fn.Address); hasParent {
		fn.relatives = append(fn.relatives, parent)
	}

	u.functions[fn.handle] = fn
	u.byAddress[fn.Address] = append(u.byAddress[fn.Address], fn)
	for _, address := range fn.relatives {
		u.byRelative[address] = append(u.byRelative[address], fn)
	}
}

// hold records that the function of an attach handle is in use.
func (u *Usage) hold(handle int64, holder Holder) {
	fn := u.functions[handle]
	fn.isTaken = true
	fn.holder = &holder
	fn.Instance = strings.ToLower(holder.Instance)
}

// FindBlocker returns the use that prevents an instance from using an attach handle, or nil if there is none. An empty
// instance means any new instance.
func (u *Usage) FindBlocker(handle int64, instance string) *Blocker {
	fn := u.functions[handle]
	if fn == nil {
		return nil
	}
	isOtherInUse := func(other *function) bool { return other != fn && other.holder != nil }
	other, conflict := u.findConflict(fn, strings.ToLower(instance), isOtherInUse)
	if other == nil {
		return nil
	}
	return &Blocker{*other.holder, other.Address, conflict}
}

// ChooseHandles returns the IDs of the free attach handles of p from which a bind for the instance should choose. It
// prefers the IOMMU groups that the instance already uses, which leaves the other groups to other instances.
//
// If only conflicts or unusable functions prevent the bind, reason describes one. Tenants may see it, so it does not name the holder.
func (u *Usage) ChooseHandles(p *Deployable, instance string) (ids []int64, reason string) {
	var inOwnGroup []int64
	for _, h := range p.Handles {
		fn := u.functions[h.ID]
		isTaken := fn != nil && fn.isTaken
		if h.Held() || isTaken {
			continue
		}
		if fn != nil && fn.unusable != "" {
			reason = fmt.Sprintf("no guest can start with %s (%s)", fn.Address, fn.unusable)
		} else if u.FindBlocker(h.ID, "") == nil {
			ids = append(ids, h.ID)
		} else if b := u.FindBlocker(h.ID, instance); b == nil {
			inOwnGroup = append(inOwnGroup, h.ID)
		} else {
			reason = fmt.Sprintf("%s conflicts with %s, which is in use (%s)", fn.Address, b.Address, b.Conflict)
		}
	}
	switch {
	case len(inOwnGroup) > 0:
		return inOwnGroup, ""
	case len(ids) > 0:
		return ids, ""
	}
	return nil, reason
}

// FindCleanupBlocker returns the use of another device that prevents the cleanup of d, or nil if there is none. That is
// a guest on a conflicting function, or a virtual function of d that is not clean, because its guest can keep running
// after the ARQ is deleted.
func (u *Usage) FindCleanupBlocker(d *Device) *Blocker {
	var own []*function
	for _, p := range d.Deployables {
		for _, h := range p.Handles {
			if fn := u.functions[h.ID]; fn != nil {
				own = append(own, fn)
			}
		}
	}
	for _, fn := range own {
		preventsCleanup := func(other *function) bool {
			if other.holder == nil || slices.Contains(own, other) {
				return false
			}
			parent, hasParent := u.topology.Parent(other.Address)
			isVirtualFunction := hasParent && parent == fn.Address
			return other.holder.ARQ != "" || isVirtualFunction
		}
		if other, conflict := u.findConflict(fn, fn.Instance, preventsCleanup); other != nil {
			return &Blocker{*other.holder, other.Address, conflict}
		}
	}
	return nil
}

// findConflict returns the matching function with the lowest handle ID that conflicts with the use of fn by an instance.
func (u *Usage) findConflict(fn *function, instance string, matches func(*function) bool) (first *function, reason pci.Conflict) {
	use := fn.Use
	use.Instance = instance
	search := func(candidates []*function) {
		for _, other := range candidates {
			isLower := first == nil || other.handle < first.handle
			if !isLower || !matches(other) {
				continue
			}
			if conflict := u.topology.Conflict(use, other.Use); conflict != "" {
				first = other
				reason = conflict
			}
		}
	}
	search(u.byAddress[fn.Address])
	search(u.byRelative[fn.Address])
	for _, address := range fn.relatives {
		search(u.byAddress[address])
	}
	return first, reason
}
