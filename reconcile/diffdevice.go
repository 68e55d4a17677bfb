package reconcile

import (
	"slices"

	"github.com/go-cyborg/cyborg/arq"
)

// add plans a new device. An NVMe device whose state is not reported may hold
// anything: it starts as pending_cleaning, its handles in use.
func (d *differ) add(w *Device) DevicePlan {
	fresh := *w
	fresh.UUID = DeviceUUID(d.have.Host, w.ControlPath)
	if w.Type == arq.DeviceTypeNVMe {
		if fresh.State == StateUnset {
			fresh.State = StatePendingCleaning
		}
		if fresh.State != StateAvailable {
			fresh.Deployables = inUse(w.Deployables)
		}
	}
	steps := []Step{InsertDevice{Device: &fresh, Info: fresh.ControlPath.Info}}
	for i := range fresh.Deployables {
		steps = append(steps, syncNew(&fresh, &fresh.Deployables[i]))
	}
	return DevicePlan{Verdict: Add, Want: &fresh, Steps: steps}
}

// inUse copies deployables with every handle in use.
func inUse(ds []Deployable) []Deployable {
	ds = slices.Clone(ds)
	for i := range ds {
		ds[i].Handles = slices.Clone(ds[i].Handles)
		for k := range ds[i].Handles {
			ds[i].Handles[k].InUse = true
		}
	}
	return ds
}

func syncNew(d *Device, p *Deployable) SyncProvider {
	total, reserved := DesiredReserved(d, p, true, 0)
	return SyncProvider{
		Name: p.Name, Class: p.Class(), Traits: p.Traits(), Total: total, Reserved: reserved,
		Offer: Offered(d, true), accelerators: p.NumAccelerators,
	}
}

// remove plans the removal of a free device. A provider that another device's
// deployable owns stays.
func (d *differ) remove(j int) {
	h := &d.have.Devices[j]
	var steps []Step
	for k := range h.Deployables {
		p := &h.Deployables[k]
		if d.twin[j] == twinDrop && d.shared(j, p.Name) {
			continue
		}
		steps = append(steps, DropProvider{Deployable: p.ID, Name: p.Name})
	}
	steps = append(steps, DeleteDevice{Info: h.ControlPath.Info})
	d.plan.Devices = append(d.plan.Devices, DevicePlan{Verdict: Remove, Have: h, Steps: steps, double: d.twin[j] == twinDrop})
}

// shared reports whether the row that stays instead of the j-th has a
// deployable of that name.
func (d *differ) shared(j int, name string) bool {
	stays := d.have.Devices[d.keeps[j]].Deployables
	return slices.ContainsFunc(stays, func(p Deployable) bool { return p.Name == name })
}

// retain plans a stored device that stays although it is not reported.
func (d *differ) retain(h *Device) {
	p := Problem{Reason: ReasonMissing}
	if !h.Held() {
		p = Problem{Reason: ReasonDisabled, Detail: "enable it to have it removed, or forget the host"}
	}
	d.withhold(h, p)
}

// otherCard plans a held device whose address shows another card now: the guest
// was given what is stored, so that stays as it is.
func (d *differ) otherCard(h *Device, have, want card) {
	p := Problem{
		Reason: ReasonCardHeld, Field: "vendor and product", Stored: have.String(), Reported: want.String(),
		Detail: "another card is at this address now, and a guest has been given the stored one: stop the guest, or put the card back",
	}
	if !h.Held() {
		p.Detail = "a drive is at this address now, and the stored device is disabled: enable it to have it replaced"
	}
	if have.typ != want.typ {
		p.Reason, p.Field = ReasonTypeHeld, "type"
	}
	d.withhold(h, p)
}

// withhold takes a stored device off offer, reserves all of it, and says why.
func (d *differ) withhold(h *Device, why Problem) {
	var steps []Step
	for k := range h.Deployables {
		steps = append(steps, d.keep(h, &h.Deployables[k])...)
	}
	why.Device = h.ControlPath.Info
	d.problem(why)
	d.plan.Devices = append(d.plan.Devices, DevicePlan{Verdict: Retain, Have: h, Steps: steps})
}

// keep takes a held, unreported deployable off offer and reserves it.
func (d *differ) keep(h *Device, p *Deployable) []Step {
	var steps []Step
	if p.Offer != "" {
		steps = append(steps, Withdraw{Deployable: p.ID, Name: p.Name})
	}
	if !d.inTree(p) {
		return steps
	}
	if p.Class() == "" {
		d.problem(Problem{Reason: ReasonNoClass, Device: h.ControlPath.Info, Deployable: p.Name})
		return steps
	}
	r := reserve(h, p)
	r.repeated = p.Offer == ""
	return append(steps, r)
}

// reserve is the reservation of a deployable that is not reported. Held handles
// beyond num_accelerators were retained before; their allocations need room.
func reserve(h *Device, p *Deployable) Reserve {
	held := 0
	for i := range p.Handles {
		if p.Handles[i].Held() {
			held++
		}
	}
	retained := max(0, held-p.NumAccelerators)
	total, reserved := DesiredReserved(h, p, false, retained)
	return Reserve{Deployable: p.ID, Name: p.Name, Class: p.Class(), Total: total, Reserved: reserved, retained: retained}
}

// hold sees to it that of a device which is not compared with a report nothing
// is on offer that must not be: it is disabled, or a function is another's.
func (d *differ) hold(j int) {
	h := &d.have.Devices[j]
	var steps []Step
	for k := range h.Deployables {
		p := &h.Deployables[k]
		if why, lost := d.lost[p.ID]; lost {
			d.problem(Problem{Reason: ReasonFunctionTaken, Device: h.ControlPath.Info, Deployable: p.Name, Field: "attach_info", Detail: why})
			steps = append(steps, d.keep(h, p)...)
			continue
		}
		steps = append(steps, d.held(h, p)...)
	}
	if len(steps) > 0 {
		d.plan.Devices = append(d.plan.Devices, DevicePlan{Verdict: Update, Have: h, Want: h, Steps: steps})
	}
}

// held reserves what must be of a deployable that stays on offer as it is:
// somebody may have lifted it, or Placement was away when it was asked for.
func (d *differ) held(h *Device, p *Deployable) []Step {
	retained := max(0, len(p.Handles)-p.NumAccelerators)
	total, reserved := DesiredReserved(h, p, true, retained)
	if h.Status != StatusMaintaining || reserved == 0 || p.Class() == "" || !d.inTree(p) {
		return nil
	}
	return []Step{Hold{Deployable: p.ID, Name: p.Name, Class: p.Class(), Total: total, Reserved: reserved, retained: retained}}
}

// inTree reports whether the tree shows the provider of a stored deployable.
func (d *differ) inTree(p *Deployable) bool {
	if p.Offer != "" {
		if v, ok := d.find.find(p.Offer); ok && v.Name == p.Name {
			return true
		}
	}
	_, ok := d.find.find(ProviderUUID(p.Name))
	return ok
}

// same reports whether a stored device needs nothing. It compares in the
// order of the rows and parses nothing; what it does not recognise is left to
// the full comparison.
func (d *differ) same(h, w *Device) bool {
	if !sameBoard(h, w) || w.ControlPath.Type != h.ControlPath.Type || len(h.Deployables) != len(w.Deployables) || !Offered(h, true) {
		return false
	}
	known := 0
	for i := range h.Deployables {
		p, q := &h.Deployables[i], &w.Deployables[i]
		if p.Name != q.Name || p.NumAccelerators != q.NumAccelerators || p.Offer == "" ||
			p.DriverName == nil && q.DriverName != nil ||
			!sameAttributes(p.Attributes, q.Attributes) || !sameHandles(p.Handles, q.Handles) {
			return false
		}
		if v, ok := d.find.find(p.Offer); !ok || v.Name != p.Name {
			return false
		}
		if _, reserved := DesiredReserved(h, p, true, 0); reserved > 0 {
			return false // somebody may have lifted it
		}
		known++
	}
	d.known += known
	return true
}

func sameBoard(h, w *Device) bool {
	return h.Type == w.Type && h.Vendor == w.Vendor && h.Model == w.Model &&
		sameText(h.StdBoardInfo, w.StdBoardInfo) && sameText(h.VendorBoardInfo, w.VendorBoardInfo)
}

func sameText(a, b *string) bool {
	return a == b || a != nil && b != nil && *a == *b
}

func sameAttributes(a, b []Attribute) bool {
	return slices.EqualFunc(a, b, func(x, y Attribute) bool { return x.Key == y.Key && x.Value == y.Value })
}

func sameHandles(a, b []Handle) bool {
	return slices.EqualFunc(a, b, func(x, y Handle) bool { return x.Info == y.Info && x.Type == y.Type })
}

// sameReport reports whether two reported devices say the same.
func sameReport(a, b *Device) bool {
	return sameBoard(a, b) && a.State == b.State && a.Stub == b.Stub &&
		slices.EqualFunc(a.Deployables, b.Deployables, func(p, q Deployable) bool {
			return p.Name == q.Name && p.NumAccelerators == q.NumAccelerators && sameText(p.DriverName, q.DriverName) &&
				sameAttributes(p.Attributes, q.Attributes) && sameHandles(p.Handles, q.Handles)
		})
}

// orphans names the providers under the root that Cyborg made (their uuid is
// the function of their name) and that neither a row nor the report has.
func (d *differ) orphans() {
	if d.known >= len(d.tree.Providers)-1 {
		return // every provider but the root belongs to an unchanged row
	}
	rows := make(map[string]bool)
	for j := range d.have.Devices {
		for k := range d.have.Devices[j].Deployables {
			rows[d.have.Devices[j].Deployables[k].Name] = true
		}
	}
	for _, p := range d.tree.Providers {
		if p.UUID != d.tree.Root && !rows[p.Name] && p.UUID == ProviderUUID(p.Name) {
			d.plan.rowless = append(d.plan.rowless, p.Name)
		}
	}
	slices.Sort(d.plan.rowless)
	for i := range d.want {
		for k := range d.want[i].Deployables {
			rows[d.want[i].Deployables[k].Name] = true
		}
	}
	for _, name := range d.plan.rowless {
		if owner := d.elsewhere[name]; owner != "" {
			d.problem(Problem{
				Reason: ReasonForeign, Deployable: name,
				Detail: "is a provider of host " + owner + ", which Placement knows beside this one: remove its devices with cyborg-manage host forget " + owner + " if it is the former name of this host",
			})
			continue
		}
		if rows[name] {
			continue
		}
		d.problem(Problem{Reason: ReasonOrphan, Deployable: name, Detail: "remove it with cyborg-manage host forget HOST --orphans"})
	}
}
