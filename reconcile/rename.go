package reconcile

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// unknownDeployables lists the deployables that the host does not store, but that have a provider under its root or would be added
// by the plan.
func (p *Plan) unknownDeployables(have *Inventory) []string {
	names := slices.Clone(p.rowless)
	for i := range p.Devices {
		for _, s := range p.Devices[i].Steps {
			switch s := s.(type) {
			case InsertDeployable:
				names = append(names, s.Name)
			case InsertDevice:
				for k := range s.Device.Deployables {
					names = append(names, s.Device.Deployables[k].Name)
				}
			}
		}
	}
	if len(names) == 0 {
		return nil
	}
	known := map[string]bool{}
	for i := range have.Devices {
		for k := range have.Devices[i].Deployables {
			known[have.Devices[i].Deployables[k].Name] = true
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return known[name] })
}

// findFormerNames checks whether other hosts store the unknown deployables. A host that is missing from Placement counts as a
// former name of this host if its providers are under this root or none of its devices is held; its devices are added
// to have. A host that is still in Placement keeps its devices, and around records their functions so that they are not
// published twice. The error is [ErrStale] if this host gained those rows after have was read.
func (r *Runner) findFormerNames(ctx context.Context, store Renamer, have *Inventory, around *surroundings, plan *Plan, unknown []string) (renamed []string, err error) {
	owners, err := store.Owners(ctx, unknown)
	if err != nil {
		return nil, err
	}
	for _, other := range owners {
		if other.Host == have.Host {
			return nil, ErrStale
		}
		gone := strings.EqualFold(other.Host, have.Host) // some databases compare host names case-sensitively
		if !gone {
			_, err := r.Placement.Tree(ctx, other.Host)
			if _, gone = errors.AsType[*NoRootError](err); err != nil && !gone {
				return nil, err
			}
		}
		switch {
		case !gone:
			around.addForeignFunctions(&other, plan.rowless)
		case other.hasProviderIn(&plan.tree), !slices.ContainsFunc(other.Devices, func(d Device) bool { return d.Held() }):
			renamed = append(renamed, other.Host)
			around.addFormerDevices(&other)
			have.Devices = slices.Concat(have.Devices, other.Devices)
		default: // possibly another host whose root is briefly missing; leave its guests' devices alone
			around.blockHeldNames(&other)
		}
	}
	return renamed, nil
}

// hasProviderIn reports whether the provider of one of the host's deployables is in a
// tree.
func (v *Inventory) hasProviderIn(t *Tree) bool {
	here := make(map[string]bool, len(t.Providers))
	for _, p := range t.Providers {
		here[p.UUID] = true
	}
	return slices.ContainsFunc(v.Devices, func(d Device) bool {
		return slices.ContainsFunc(d.Deployables, func(p Deployable) bool { return here[ProviderUUID(p.Name)] })
	})
}

// addFormerDevices records the devices stored under the host's former name. The agent found no rows under the new name, so it could
// not send stubs for devices that it failed to scan.
func (a *surroundings) addFormerDevices(other *Inventory) {
	if a.forgotten {
		return
	}
	if a.former == nil {
		a.former = map[int64]bool{}
	}
	for i := range other.Devices {
		a.former[other.Devices[i].ID] = true
	}
}

// foreignFunction is a function that another host has below this one's root.
type foreignFunction struct {
	host       string
	device     *Device
	deployable *Deployable
	handle     *Handle
}

// blockHeldNames blocks the deployable names of held devices whose host is uncertain.
func (a *surroundings) blockHeldNames(other *Inventory) {
	if a.blockedNames == nil {
		a.blockedNames = map[string]string{}
	}
	for i := range other.Devices {
		for k := range other.Devices[i].Deployables {
			if other.Devices[i].Held() {
				a.blockedNames[strings.ToLower(other.Devices[i].Deployables[k].Name)] = other.Host
			}
		}
	}
}

// addForeignFunctions records the functions that another host has below this one's root.
func (a *surroundings) addForeignFunctions(other *Inventory, rowless []string) {
	if a.elsewhere == nil {
		a.elsewhere, a.taken = map[string]string{}, map[key]foreignFunction{}
	}
	for i := range other.Devices {
		for k := range other.Devices[i].Deployables {
			p := &other.Devices[i].Deployables[k]
			if _, here := slices.BinarySearch(rowless, p.Name); !here {
				continue
			}
			a.elsewhere[p.Name] = other.Host
			for n := range p.Handles {
				a.taken[functionOf(&p.Handles[n])] = foreignFunction{other.Host, &other.Devices[i], p, &p.Handles[n]}
			}
		}
	}
}

// renameHost moves the devices of a host's former names before anything else is
// done with them.
func (r *Runner) renameHost(ctx context.Context, p *Plan) error {
	for _, from := range p.Renamed {
		if err := r.Store.(Renamer).RenameHost(ctx, from, p.Host); err != nil {
			return fmt.Errorf("take over the devices of host %s: %w", from, wrapStoreError(err))
		}
		if r.Log != nil {
			r.Log.Warn("host renamed; devices moved to the new name", "host", p.Host, "formerly", from)
		}
	}
	return nil
}
