package fleet

import (
	"fmt"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile"
)

// deviceBuilder decides which units of a device are schedulable, and why the others are not. It names the causes behind
// [reconcile.DesiredReserved] and the reservations of package ownership.
type deviceBuilder struct {
	Device
	host     *hostRows
	row      *store.FleetDevice
	reported []Problem // of the host's last report
	// isBlocked means that no unit is schedulable. isBusy means that a cleanup or operation explains withdrawn providers.
	isBlocked, isBusy bool
}

func (h *hostRows) buildDevice(row *store.FleetDevice, reported []Problem) Device {
	b := deviceBuilder{host: h, row: row, reported: reported, Device: Device{
		UUID: row.UUID, Host: h.state.Host, Address: AddressOf(row.ControlPath.Info), Type: row.Type, Vendor: row.Vendor, Product: row.Model,
		Model:   h.models[product{row.Type, row.Vendor, row.Model}],
		Reasons: []Reason{}, Holders: []Holder{}, Providers: make([]Provider, len(row.Deployables)),
	}}
	b.checkAdministrativeState()
	eraseLease := b.inspectHandles()
	if row.NeedsCleanup() {
		b.checkCleanup(eraseLease)
	}
	for i := range row.Deployables {
		b.Providers[i] = b.buildProvider(&row.Deployables[i])
		b.Units.add(b.Providers[i].Units)
	}
	if b.Units.Total == 0 {
		b.addReason(Reason{Code: CodeTooSmall, Detail: "the device has no units"})
	}
	if b.State == "" {
		b.State = stateOf(b.Units)
	}
	return b.Device
}

func stateOf(u Units) State {
	switch {
	case u.Free > 0 && u.Used > 0:
		return StatePartial
	case u.Free > 0:
		return StateFree
	case u.Used > 0:
		return StateUsed
	}
	return StateUnschedulable
}

func (d *Device) addReason(r Reason) {
	if !slices.Contains(d.Reasons, r) {
		d.Reasons = append(d.Reasons, r)
	}
}

func (b *deviceBuilder) blockDevice(r Reason) {
	b.isBlocked = true
	b.addReason(r)
}

func (b *deviceBuilder) checkAdministrativeState() {
	state := &b.host.state
	if state.IsDrained() {
		detail := strings.TrimSuffix("the host is drained: "+state.DrainReason, ": ")
		b.blockDevice(Reason{CodeDrained, detail, "run " + formatCommand("host resume", b.Host)})
	}
	if state.Suspended && store.NeedsAgent(&b.row.Device) {
		b.blockDevice(staleReason(b.Host))
	}
	if b.row.Status == reconcile.StatusMaintaining {
		b.blockDevice(Reason{CodeDisabled, "the device is disabled", "run `openstack accelerator device enable " + b.UUID + "`"})
	}
}

// inspectHandles records the holders and host operations of the device. It returns the lease of its erase, if any.
func (b *deviceBuilder) inspectHandles() (eraseLease store.Step) {
	for _, p := range b.row.Deployables {
		for _, handle := range p.Handles {
			b.handles = append(b.handles, handle.Info)
			for _, q := range b.host.Holders[handle.ID] {
				b.Holders = append(b.Holders, Holder{q.ARQ, q.State, q.Instance, q.Project})
			}
			if lease, ok := b.host.Leases[handle.ID]; lease.Kind == arq.StepClean {
				eraseLease = lease
			} else if ok {
				b.checkOperation(lease)
			}
		}
	}
	return eraseLease
}

func (b *deviceBuilder) checkOperation(lease store.Step) {
	reason := Reason{Code: CodeOperation, Detail: fmt.Sprintf("the %s operation is running", lease.Kind)}
	if !lease.Running {
		reason = Reason{
			CodeOperationUnknown, fmt.Sprintf("the outcome of the %s operation is unknown", lease.Kind),
			"check the agent; once the operation has ended on the host, run " + formatCommand("operation release", lease.Handle.UUID),
		}
	}
	b.addReason(reason)
	if lease.Kind != arq.StepRemove { // the removal of an mdev affects only its handle
		b.isBusy = true
		b.isBlocked = b.isBlocked || lease.Request == ""
	}
}

func (b *deviceBuilder) checkCleanup(lease store.Step) {
	switch state := b.row.State; {
	case state == reconcile.StateAvailable:
	case state == reconcile.StateError:
		b.State, b.isBusy = StateError, true
		b.blockDevice(Reason{CodeEraseFailed, "the erase failed", "fix the cause in the agent's log, then run " + formatCommand("nvme retry", b.UUID)})
	case len(b.Holders) > 0:
		b.isBlocked = true
	default:
		b.State, b.isBusy = StateCleaning, true
		b.Erase = &Erase{Host: b.Host, Address: b.Address, Device: b.UUID, Model: b.Model, Running: lease.Running, Since: b.row.ChangedAt}
		if lease.Attempt != "" {
			b.Erase.Since = lease.Since
		} else if state == reconcile.StatePendingCleaning {
			b.Erase.Waiting = b.host.EraseWaits[b.UUID]
		}
		b.blockDevice(b.explainErase())
	}
}

func (b *deviceBuilder) explainErase() Reason {
	switch {
	case b.Erase.Running:
		return Reason{Code: CodeErasing, Detail: "the device is being erased"}
	case b.row.State == reconcile.StateCleaning:
		return Reason{CodeOperationUnknown, "the agent has stopped confirming the erase", "check cyborg-agent on the host"}
	case b.Erase.Waiting != "":
		return Reason{
			CodeEraseWaiting, "the erase is delayed: " + b.Erase.Waiting,
			"check the instance; to destroy its data, run " + formatCommand("nvme allow-erase", b.UUID, "--reason TEXT"),
		}
	}
	return Reason{Code: CodeErasePending, Detail: "the device waits for its erase"}
}

// handleCounts counts the handles of a deployable that are not free. Each handle is counted once.
type handleCounts struct{ bound, leased, leaked int }

func (h *hostRows) countHandles(p *reconcile.Deployable) (n handleCounts) {
	for _, handle := range p.Handles {
		switch _, isLeased := h.Leases[handle.ID]; {
		case len(h.Holders[handle.ID]) > 0:
			n.bound++
		case isLeased:
			n.leased++
		case handle.InUse:
			n.leaked++
		}
	}
	return n
}

func providerUUID(p *reconcile.Deployable) string {
	if p.Offer != "" {
		return p.Offer
	}
	return reconcile.ProviderUUID(p.Name)
}

func (b *deviceBuilder) buildProvider(p *reconcile.Deployable) Provider {
	out := Provider{UUID: providerUUID(p), Name: p.Name, Class: p.Class(), Traits: p.Traits()}
	n := b.host.countHandles(p)
	u := Units{Total: p.NumAccelerators, Used: min(n.bound, p.NumAccelerators)} // a unit can have several handles
	switch {
	case p.Offer == "" || out.Class == "":
		b.explainWithdrawal()
	case !b.isBlocked:
		u.Free = max(0, u.Total-n.bound-n.leased-n.leaked-b.countWithheld(out.UUID, n))
		if n.leaked > 0 {
			b.addReason(Reason{CodeLeaked, "an attach handle is marked as in use but has no ARQ", auditRemedy})
		}
	case b.row.NeedsCleanup() && len(b.Holders) > 0 && u.Used < u.Total:
		b.addReason(Reason{Code: CodeExclusive, Detail: "the device is cleaned between instances, so it cannot be shared"})
	}
	u.Unschedulable = u.Total - u.Used - u.Free
	out.Units = u
	return out
}

// explainWithdrawal prefers the cause that the conductor recorded with the last report.
func (b *deviceBuilder) explainWithdrawal() {
	if i := slices.IndexFunc(b.reported, func(p Problem) bool { return p.Address == b.Address }); i >= 0 {
		b.addReason(b.reported[i].Reason)
	} else if !b.isBusy {
		b.addReason(Reason{
			CodeWithdrawn, "the device is not published to Placement",
			"if the next report does not publish it, run " + formatCommand("host plan", b.Host),
		})
	}
}
