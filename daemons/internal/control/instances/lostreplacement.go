package instances

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile"
)

// hasLostReplacement reports whether the database predates a [Restorer.Replace], which Nova's timeline does not show. That
// is so if the server uses a device that the database has never given it.
func (r *restoration) hasLostReplacement(ctx context.Context) (bool, error) {
	host := r.site.Host
	rival, err := r.Cloud.findRival(ctx, r.Store, filterBound(r.plan.Current))
	if err != nil {
		return false, err
	}
	if rival == nil && !r.isRecordQuestioned(host) {
		return false, nil
	}
	history, err := r.Store.BindHistory(ctx, r.server.ID)
	if err != nil {
		return false, err
	}
	if len(r.Devices) > 0 { // the operator may name a device that the server has had once before
		history = r.record.devices
	}
	r.readView(ctx)
	isConfirmed := slices.ContainsFunc(host.Devices, func(d reconcile.Device) bool {
		wasBound := slices.ContainsFunc(history, func(a store.BindRecord) bool { return a.DeviceUUID == d.UUID })
		isNamedInstead := rival != nil && hasNamedDeployable(&d, slices.Concat(r.Devices, r.Spares)) // the rival is the second witness
		return !wasBound && (isNamedInstead || r.isUseConfirmed(host, &d))
	})
	if isConfirmed {
		return true, nil
	}
	if rival != nil {
		return false, refuse("%s; name all the devices that it has now with --device; %s; if its ARQs are right, restore or hard-reboot that instance first",
			rival, r.adviseSpare())
	}
	return false, r.checkUnrecordedAllocations(host)
}

// checkUnrecordedAllocations refuses to take an allocation from a device that the server may use. That would undo a
// replacement, and offer the device to other servers.
func (r *restoration) checkUnrecordedAllocations(host *store.Host) error {
	instance := strings.ToLower(r.server.ID)
	readings := slices.Concat(r.view.Guests[instance], slices.Concat(r.view.Uncertain[instance]...))
	omitsRecorded := slices.ContainsFunc(r.record.devices, func(a store.BindRecord) bool {
		return !slices.ContainsFunc(listHandles(host.Devices), func(h *reconcile.Handle) bool {
			return h.UUID == a.HandleUUID && slices.ContainsFunc(r.Devices, namesHandle(*h))
		})
	})
	lacksDefinition := r.isViewPartial || len(readings) == 0
	isRecordConfirmed := len(r.Devices) > 0 && !omitsRecorded
	for _, d := range host.Devices {
		if r.site.isDead(&d) || hasNamedDeployable(&d, r.Spares) {
			continue
		}
		for _, p := range d.Deployables {
			isUnrecorded := r.record.units[p.Provider()] > 0 && !r.record.hasProvider(p.Provider())
			mayBeUsed := lacksDefinition || hasNamedHandle(&p, readings) || r.view.Owners[d.UUID] == instance
			isOverruled := isRecordConfirmed && !hasNamedHandle(&p, r.Devices)
			if isUnrecorded && mayBeUsed && !isOverruled {
				return refuse("Placement gives it %s, which its record lacks; start its agent, end any problem address_changed, "+
					"and name all its devices with --device", p.Name)
			}
		}
	}
	return nil
}

// isRecordQuestioned reports whether the operator, Placement or the server's definition names a device without its ARQ.
func (r *restoration) isRecordQuestioned(host *store.Host) bool {
	for provider := range r.record.units {
		if !r.record.hasProvider(provider) {
			return true
		}
	}
	isServer := func(g reconcile.Guest) bool { return strings.EqualFold(g.Instance, r.server.ID) }
	isDefinedOtherwise := len(r.plan.Current) > 0 && slices.ContainsFunc(host.Guests, isServer)
	return len(r.Devices) > 0 || isDefinedOtherwise
}

// isUseConfirmed demands two witnesses, because a definition can be stale, and an interrupted replacement leaves an allocation.
func (r *restoration) isUseConfirmed(host *store.Host, d *reconcile.Device) bool {
	instance := strings.ToLower(r.server.ID)
	defined := r.view.Guests[instance]
	alternatives, isUncertain := r.view.Uncertain[instance]
	if d.Type == arq.DeviceTypeNVMe {
		names := slices.Concat(r.Devices, defined, slices.Concat(alternatives...))
		return r.view.Owners[d.UUID] == instance && hasNamedDeployable(d, names)
	}
	if len(host.Hardware.Mismatches) > 0 { // both witnesses may mean the card that had the address before
		return false
	}
	return slices.ContainsFunc(d.Deployables, func(p reconcile.Deployable) bool {
		isAllocated := r.record.units[p.Provider()] > 0
		isDefined := hasNamedHandle(&p, defined)
		if !hasNamedHandle(&p, r.Devices) {
			return isAllocated && isDefined && !isUncertain
		}
		lacksReliableDefinition := isUncertain || r.isViewPartial || len(defined) == 0
		return isDefined || (isAllocated && lacksReliableDefinition)
	})
}

// readView asks the agent of the server's host, once.
func (r *restoration) readView(ctx context.Context) {
	if r.hasView {
		return
	}
	r.hasView = true
	var err error
	if r.view, err = r.AskHost(ctx, r.Host); err != nil {
		r.isViewPartial = true
		r.Warnings = append(r.Warnings, fmt.Sprintf("the agent of %s gave no complete answer: %v", r.Host, err))
	}
}

// rebuildReplaced is [restoration.rebuild] after a lost replacement. The drives that the server has left keep their data.
func (r *restoration) rebuildReplaced(ctx context.Context) error {
	r.record.isOutdated = true
	// The allocation of a recorded device may be as old as the record.
	maps.DeleteFunc(r.record.units, func(provider string, _ int) bool { return r.record.hasProvider(provider) })
	if err := r.rebuild(ctx); err != nil {
		return err
	}
	r.markReplaced()
	return nil
}

// markReplaced protects the data on the recorded drives that the plan lacks.
func (r *restoration) markReplaced() {
	for _, former := range r.record.devices {
		isKept := slices.ContainsFunc(r.plan.Devices, func(a store.BindRecord) bool { return a.HandleUUID == former.HandleUUID })
		if !isKept {
			r.plan.Replaced = append(r.plan.Replaced, former.HandleUUID)
		}
	}
}
