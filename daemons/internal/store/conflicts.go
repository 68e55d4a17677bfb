package store

import (
	"context"
	"fmt"
	"slices"

	"github.com/go-cyborg/cyborg/arq"
)

// awaitsCleanup is the SQL condition that device d might hold a guest's data. Checking the device's handles is not
// enough, because a Python service frees them when it deletes the ARQ.
const awaitsCleanup = "(" + needsCleanup + " AND COALESCE(d.device_state, 'available') <> 'available')"

// findCompatibleHandles locks the host against other binds and returns the free handles of a deployable that an
// instance can use without a conflict. If there are none, refused gives the reason. The handles and refused are both
// nil if no PCI topology is stored for the host.
func (t *tx) findCompatibleHandles(ctx context.Context, host string, deployable int64, instance string) (ids []int64, refused, err error) {
	if found, err := t.lockTopology(ctx, host); !found {
		return nil, nil, err
	}
	usage, err := t.readUsage(ctx, host)
	if err != nil {
		return nil, nil, err
	}
	var inOwnGroup []int64
	var reason string
	for _, u := range usage.Units {
		if u.DeployableID != deployable || u.Held {
			continue
		}
		if usage.FindBlocker(u, "") == nil {
			ids = append(ids, u.ID)
		} else if b := usage.FindBlocker(u, instance); b == nil {
			inOwnGroup = append(inOwnGroup, u.ID)
		} else { // the tenant sees this message, so it does not name the holder
			reason = fmt.Sprintf(": %s conflicts with %s, which is in use (%s)", u.Use.Address, b.Use.Address, b.Conflict)
		}
	}
	if len(inOwnGroup) > 0 { // leaves the other groups to other instances
		ids = inOwnGroup
	}
	if len(ids) == 0 {
		return nil, &arq.NotFoundError{Resource: "AttachHandle", Msg: fmt.Sprintf("Matching deployable_id %d%s", deployable, reason)}, nil
	}
	return ids[:min(len(ids), maxCandidates)], nil, nil
}

// lockRestoredHosts blocks binds on the hosts of the devices being restored, and returns the hosts that have a stored
// PCI topology. A device's host name can differ from the name that Nova uses. It also locks the devices, so that two
// restorations exclude each other on a host without a topology.
func (t *tx) lockRestoredHosts(ctx context.Context, r Restoration) (locked []string, err error) {
	var devices, hosts []string
	for _, a := range r.Devices {
		devices = append(devices, a.DeviceUUID)
	}
	if err := selectAllIn(ctx, t, &hosts, "SELECT DISTINCT hostname FROM devices WHERE uuid IN ? ORDER BY hostname", devices); err != nil {
		return nil, err
	}
	for _, host := range hosts {
		if found, err := t.lockTopology(ctx, host); err != nil {
			return nil, err
		} else if found {
			locked = append(locked, host)
		}
	}
	return locked, lockRowsIn(ctx, t, "devices", "uuid", devices)
}

// checkRestoredConflicts refuses a restoration if one of the new ARQs has a device conflict. It must run after all the
// ARQs are bound. Until then, the instance's own drives await cleanup and would block each other.
func (t *tx) checkRestoredConflicts(ctx context.Context, r Restoration, hosts []string) error {
	for _, host := range hosts {
		usage, err := t.readUsage(ctx, host)
		if err != nil {
			return err
		}
		for _, u := range usage.Units {
			if u.Instance != r.InstanceUUID || slices.ContainsFunc(r.Current, func(q arq.Request) bool { return q.UUID == u.ARQ }) {
				continue
			}
			if b := usage.FindBlocker(u, u.Instance); b != nil {
				return refuseRestore(Assignment{DeviceUUID: u.Device, Hostname: host}, "conflicts with "+b.String())
			}
		}
	}
	return nil
}

// checkNoHeldRelative refuses to clean a PCI function while a guest holds a conflicting function, such as its parent.
// This can happen on a host with running guests, when a device is first reported or cleanup is first enabled for it.
//
// A parent function also waits until its virtual functions are cleaned, because their guests can keep running after the
// ARQs are deleted.
func (t *tx) checkNoHeldRelative(ctx context.Context, d lockedDrive) error {
	var host string
	if found, err := t.selectOne(ctx, &host, "SELECT d.hostname FROM devices d WHERE d.id = ? AND "+hasCleaner, d.ID); !found {
		return err
	}
	if _, err := t.lockTopology(ctx, host); err != nil { // waits for a bind of a relative
		return err
	}
	usage, err := t.readUsage(ctx, host)
	if err != nil {
		return err
	}
	for _, own := range usage.Units {
		if own.Device != d.UUID || !own.IsFunction {
			continue
		}
		for _, other := range usage.Units {
			if other.Device == d.UUID || !other.IsFunction || !other.Held {
				continue
			}
			parent, hasParent := usage.Topology.Parent(other.Use.Address)
			isChild := hasParent && parent == own.Use.Address
			if conflict := usage.Topology.Conflict(own.Use, other.Use); isChild || conflict != "" && other.ARQ != "" {
				return d.refuse("it conflicts with " + (&Blocker{other, conflict}).String())
			}
		}
	}
	return nil
}
