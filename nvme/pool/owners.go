package pool

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/pci"
)

// This file applies [Custody] to drives. Owners follow the serial number, so an erase also answers to the owners that
// were recorded at the drive's other addresses.

const reasonFailureLost = "its last erase failed, and it became available without an operator's consent that this host can verify"

// updateCustody applies the ledger entry and an operator's consent to the drive's checkpoint.
func (m *Manager) updateCustody(ctx context.Context, o *observation) {
	c, before := &o.saved, o.saved.archivedForm()
	if m.isForced(o) && o.isSelected() && !o.isReplaced() {
		m.acceptForced(ctx, o)
	}
	if o.isUndoneBind() {
		c.Tenancies, c.Owner = nil, &Owner{}
	}
	if !needsErase(o.entry.State) || c.mayHaveBeenReleased(o.entry) {
		c.Observe(o.entry)
	} else { // the entry's last owner has nothing on this drive
		c.Observe(Entry{State: o.entry.State, Consent: o.entry.Consent})
	}
	if o.entry.State == nvme.Cleaning && c.Attempt == nil && !m.drive(o.address).hadJob { // this host did not begin the erase
		c.disputeTenancies()
	}
	m.updateDrive(o.address, func(d *driveState) { d.hadJob = false })
	if c.archivedForm() != before {
		m.saveOrLog(*c)
	}
}

// noteDefinedOwner takes a guest's definition as evidence of a tenancy, for a clean drive that the ledger has lost. The
// drive then returns to the ledger, where it can be given back to its owner.
func (m *Manager) noteDefinedOwner(o *observation) {
	c := &o.saved
	if m.cfg.FindGuest == nil || c.Admission == "" || c.CleanedAt.IsZero() || !c.IsClean() {
		return
	}
	if instance := m.cfg.FindGuest(o.address, c.CleanedAt); instance != "" {
		c.Tenancies, c.Token = []Tenancy{{Owner: Owner{Instance: instance}}}, "" // updateCustody saves it with a new token
	}
}

// noteUnlistedOwner handles a known drive that has an owner but is free or absent in the ledger.
func (m *Manager) noteUnlistedOwner(ctx context.Context, o *observation) {
	switch c := &o.saved; {
	case !m.isRunning() || !m.canExamine(o) || c.CleanedAt.IsZero() && c.IsClean():
	case len(c.Tenancies) > 0 && !o.isInLedger(): // the drive's next entry must not look like a release
		m.updateCustody(ctx, o)
	case c.Owner == nil && len(o.users) > 0 && !o.isOnHost(): // a guest has it
		c.Owner = &Owner{}
		m.saveOrLog(*c)
	}
}

// isUndoneBind reports whether the only tenancy of an available drive may stem from a bind that failed, and the
// fingerprint can tell. A ledger that names no owners shows such a bind like a tenancy. Older releases recorded it under
// the name of the ledger's last owner.
func (o *observation) isUndoneBind() bool {
	c := &o.saved
	if c.Failed || o.entry.State != nvme.Available || len(c.Tenancies) != 1 {
		return false
	}
	if t := c.Tenancies[0]; c.Token == "" || !t.isAnonymous() {
		return c.Token == "" && t.isSame(Tenancy{Owner: o.entry.Owner})
	}
	return c.Tenancies[0].Device == o.entry.Device && o.isOnHost() && c.Fingerprint != nil && c.Fingerprint.Writes != nil
}

// isForced reports whether an operator has overridden the drive's failed erase, through the ledger or on the host.
func (m *Manager) isForced(o *observation) bool {
	if !o.saved.Failed {
		return false
	}
	token, _ := os.ReadFile(m.dir.path(o.saved.location(), forceMarker)) // without a marker there is no token
	onHost := Entry{State: o.entry.State, Consent: Consent{ForceAvailable, strings.TrimSpace(string(token))}}
	return o.saved.IsForced(o.entry) || o.entry.State.InService() && o.saved.IsForced(onHost)
}

// acceptForced treats a drive as clean although its erase failed.
func (m *Manager) acceptForced(ctx context.Context, o *observation) {
	c, firmware := &o.saved, o.saved.Firmware
	if o.entry.State == nvme.Available && o.current.Firmware != "" { // otherwise the next owner may have changed it
		firmware = o.current.Firmware
	}
	if m.lastSeenElsewhere(ctx, c).After(latest(c.CleanedAt, c.AdmittedAt)) || !m.clearJournal(o) {
		c.MarkFailed() // void the consent
		return
	}
	m.log.Warn("nvme drive accepted as clean by an operator although its erase failed", "address", c.Address, "serial", c.Serial)
	c.AdmittedAt = latest(time.Now().UTC(), o.usedAt, c.DirtiedAt)
	c.markClean(c.AdmittedAt, firmware, nil) // the next erase restores the namespaces
	c.MarkErased(Entry{})
	m.clearFormerOwners(ctx, o)
	o.isStale = false
	m.updateDrive(o.address, func(d *driveState) { d.isSanitizeChecked, d.isVerified = true, false })
}

// custodyObstacle explains why a drive that the ledger lists as free or as another owner's is not clean, or returns "".
func (m *Manager) custodyObstacle(o *observation) string {
	c, shown := &o.saved, Tenancy{Owner: o.entry.Owner, Binding: o.entry.Binding, Device: o.entry.Device}
	if o.isFree() && c.Failed && !m.isForced(o) {
		return reasonFailureLost
	}
	for _, t := range c.Tenancies {
		isHidden := o.isFree() || o.entry.State == nvme.Failed || o.entry.State == nvme.Allocated && !shown.isAnonymous() && !t.isSame(shown)
		if isHidden && !c.Failed {
			return "it holds the data of " + t.describe() + ", which its state does not show; the data is kept until that owner is cleared"
		}
	}
	return ""
}

// reportLostFailure moves a drive back to the failed state without touching it.
func (j *job) reportLostFailure(ctx context.Context) {
	c := &j.saved
	c.Attempt = newAttempt(j.device)
	c.Attempt.Result, c.Attempt.Reason = nvme.ResultError, reasonFailureLost+"; "+j.cfg.Terms.Retry(j.device)
	if force := j.cfg.Terms.Force; force != nil {
		c.Attempt.Reason += ", or " + force(c.Address, c.Serial, j.device)
	}
	if j.leaseAttempt(ctx, nil) {
		j.deliverResult(ctx)
	}
}

// loadOtherLocations returns the drive's checkpoints at its former addresses, and those of the controllers that block
// its erase.
//
// A controller with the same serial number is taken for part of the drive. The exception is a drive that reports a
// single controller, if its rule declares duplicate serial numbers or the other function is in the same slot.
func (m *Manager) loadOtherLocations(ctx context.Context, o *observation) (former, controllers []checkpoint) {
	if o.isDeclaredDistinct() {
		return nil, nil
	}
	for _, l := range m.dir.locationsOf(o.saved.Serial) {
		address, err := pci.ParseAddress(l.address)
		if err != nil || address == o.address {
			continue
		}
		switch other, _ := m.dir.load(l); { // an unreadable checkpoint is reported where it is observed
		case other.Serial == "" || other.Model != o.saved.Model && other.Model != "" && o.saved.Model != "":
		case m.isFormerAddress(ctx, o.saved.location(), l.address):
			former = append(former, other)
		case o.saved.reportsControllers(true) || !isSameBus(address, o.address) || address.Slot != o.address.Slot:
			controllers = append(controllers, other)
		}
	}
	return former, controllers
}

// isDeclaredDistinct reports whether the drive differs from all others that have its serial number.
func (o *observation) isDeclaredDistinct() bool {
	return o.isSelected() && o.rule.hasDuplicateSerials && !o.saved.reportsControllers(false)
}

// findOwners returns the owners that the drive inherits from its former addresses, and all owners that must be cleared
// before its erase. An operator's consent also covers those of the other controllers.
func (m *Manager) findOwners(ctx context.Context, o *observation) (inherited, all []Tenancy) {
	c := &o.saved
	former, controllers := m.loadOtherLocations(ctx, o)
	for _, other := range former {
		isErasedSince := c.CleanedAt.After(latest(other.CleanedAt, other.AdmittedAt))
		if !isErasedSince { // older releases left owners behind at former addresses
			inherited = append(inherited, other.Tenancies...)
		}
	}
	wasAdoptedAsNew := c.IsNew && c.Admission == admittedByAdopt
	if wasAdoptedAsNew || m.dir.isAdopted(c.location()) {
		return inherited, nil
	}
	merged := c.Custody
	merged.inherit(inherited)
	all = slices.Clone(merged.Tenancies)
	if merged.isAllowed(o.entry) {
		return inherited, all
	}
	for _, other := range controllers {
		all = append(all, other.Tenancies...)
	}
	return inherited, all
}

// collectOwners records the owners that the drive inherits, and returns all owners that must be cleared.
func (j *job) collectOwners(ctx context.Context) []Tenancy {
	inherited, all := j.findOwners(ctx, &j.observation)
	j.saved.inherit(inherited)
	if len(all) > 0 && j.saved.Token == "" {
		j.saved.Token = rand.Text()
	}
	return all
}

// describeHeldController explains that another controller of the drive has a holder, or returns "".
func (m *Manager) describeHeldController(ctx context.Context, o *observation) string {
	_, controllers := m.loadOtherLocations(ctx, o)
	for _, other := range controllers {
		address, _ := pci.ParseAddress(other.Address) // the zero address has no entry
		if e := m.lastSnapshot().Entries[address]; !e.HasOwner || e.Drive.Serial != other.Serial {
			continue
		}
		if o.saved.reportsControllers(false) {
			return "on hold: its other controller, " + other.Address + ", is allocated"
		}
		return fmt.Sprintf("on hold: %s has the same serial number and is allocated; if it is another drive, add \"%s\": true to the rule in %s",
			other.Address, keyDuplicateSerials, m.cfg.Terms.DeviceSpec)
	}
	return ""
}

// clearFormerOwners removes the owners of a clean drive from the checkpoints at its former addresses, and from those of
// controllers that are out of use. The caller must own the drive's checkpoints.
func (m *Manager) clearFormerOwners(ctx context.Context, o *observation) {
	former, controllers := m.loadOtherLocations(ctx, o)
	for _, other := range former {
		if len(other.Tenancies) > 0 {
			other.Tenancies, other.Owner = nil, nil
			m.saveOrLog(other)
		}
	}
	for _, other := range controllers {
		if address, err := pci.ParseAddress(other.Address); err == nil && len(other.Tenancies) > 0 && !m.isAssignable(address) {
			other.Tenancies, other.Owner = nil, &Owner{} // its own namespaces may still hold data
			m.saveOrLog(other)
		}
	}
}
