package pool

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/pci"
)

// An address does not identify a drive: cards get swapped, and a new card can renumber the others. Only the serial number
// tells whose data a drive holds.

// identify returns the drive at an address. Behind another driver than nvme, that is the identity read since the drive was
// plugged in. The result is zero if the identity is unknown.
func (m *Manager) identify(device pci.Device) Drive {
	address := device.Address.String()
	plugged := m.cfg.Machine.Plugged(address)
	var drive Drive
	switch known := m.drive(device.Address); {
	case device.Driver == hostDriver:
		var err error
		if drive, err = m.cfg.Machine.Find(address); err != nil {
			return Drive{}
		}
	case known.identity.Serial != "" && known.plugged == plugged:
		return known.identity
	default:
		drive = m.dir.findPlugged(address, plugged)
	}
	m.updateDrive(device.Address, func(d *driveState) {
		if d.identity.Serial != drive.Serial || d.plugged != plugged {
			d.isVerified, d.isSanitizeChecked, d.isPlanned, d.probe = false, false, false, nil
		}
		d.identity, d.plugged = drive, plugged
	})
	return drive
}

// serialAt returns the serial number that rules are matched against, or "" if it is unknown.
func (m *Manager) serialAt(device pci.Device) string {
	return cmp.Or(m.identify(device).Serial, m.lastSnapshot().Entries[device.Address].Drive.Serial)
}

// savePlugToken lets the next process identify the drive behind another driver. An unacknowledged attempt keeps the old
// token, which shows whether the drive was unplugged after the erase.
func (m *Manager) savePlugToken(o *observation) {
	d, c := m.drive(o.address), &o.saved
	isSameDrive := c.Serial != "" && c.Serial == d.identity.Serial
	if isSameDrive && !o.isStateLost && c.Attempt == nil && c.Plugged != d.plugged {
		c.Plugged = d.plugged
		m.saveOrLog(*c)
	}
}

// trackSilence returns the time for which a drive without an owner has not identified itself.
func (m *Manager) trackSilence(o *observation) (silence time.Duration) {
	m.updateDrive(o.address, func(d *driveState) {
		if o.current.Serial != "" || o.entry.Held {
			d.silentSince = time.Time{}
			return
		}
		d.silentSince = cmp.Or(d.silentSince, time.Now())
		silence = time.Since(d.silentSince)
	})
	return silence
}

// findFormerAllocation returns another address at which the ledger has the observed drive allocated, or "".
func (m *Manager) findFormerAllocation(ctx context.Context, o *observation, entries map[pci.Address]Entry) string {
	if o.current.Serial == "" {
		return ""
	}
	for address, e := range entries {
		isAllocated := e.ManagedBy == "" && e.State == nvme.Allocated
		if isAllocated && e.Drive.Serial == o.current.Serial && m.isFormerAddress(ctx, o.location(), address.String()) {
			return address.String()
		}
	}
	return ""
}

// isFormerAddress reports whether a drive that is known at address has moved from there to l. The alternative is that
// address is another of its controllers. Functions of one slot always count as such, because they may appear one by one.
func (m *Manager) isFormerAddress(ctx context.Context, l location, address string) bool {
	here, err := pci.ParseAddress(l.address)
	there, thereErr := pci.ParseAddress(address)
	if err != nil || thereErr != nil || isSameBus(here, there) && here.Slot == there.Slot {
		return false
	}
	driver, err := m.cfg.Machine.Driver(ctx, address)
	if err != nil { // the address is empty
		return true
	}
	if serial := m.identify(pci.Device{Address: there, Driver: driver}).Serial; serial != "" {
		return serial != l.serial
	}
	return !isSameBus(here, there)
}

func isSameBus(a, b pci.Address) bool { return a.Domain == b.Domain && a.Bus == b.Bus }

// formerLocations returns the locations that a drive had before l.
func (m *Manager) formerLocations(ctx context.Context, l location) []location {
	return slices.DeleteFunc(m.dir.locationsOf(l.serial), func(other location) bool { return !m.isFormerAddress(ctx, l, other.address) })
}

// lastSeenElsewhere returns when the drive was last admitted or erased at a former address.
func (m *Manager) lastSeenElsewhere(ctx context.Context, c *checkpoint) (last time.Time) {
	for _, l := range m.formerLocations(ctx, c.location()) {
		if other, err := m.dir.load(l); err == nil && other.Model == c.Model {
			last = latest(last, other.AdmittedAt, other.CleanedAt)
		}
	}
	return last
}

// hasDuplicate reports whether a drive on another bus has the same model and serial number, as some cheap and
// emulated drives do. An erase record then applies to neither.
func (m *Manager) hasDuplicate(o *observation) bool {
	return slices.ContainsFunc(m.otherControllers(o), func(address pci.Address) bool {
		return !isSameBus(address, o.address) && m.drive(address).identity.Model == o.current.Model
	})
}

// otherControllers returns the other occupied addresses that have the drive's serial number.
func (m *Manager) otherControllers(o *observation) (addresses []pci.Address) {
	m.mu.Lock()
	for address, d := range m.drives {
		if address != o.address && cmp.Or(d.identity.Serial, d.Serial) == o.serial() {
			addresses = append(addresses, address)
		}
	}
	m.mu.Unlock()
	return slices.DeleteFunc(addresses, func(address pci.Address) bool {
		return m.drive(address).plugged != m.cfg.Machine.Plugged(address.String()) || m.drive(address).plugged == ""
	})
}
