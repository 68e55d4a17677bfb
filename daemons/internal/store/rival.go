package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/hardware"
	"github.com/go-cyborg/cyborg/nvme/pool"
	"github.com/go-cyborg/cyborg/reconcile"
)

// Rival is an instance that seems to have received the device of another's ARQ. Such an ARQ usually comes from a restored database.
type Rival struct {
	Instance string
	Device   string // UUID
	Provider string // set if the evidence is an allocation
	Witness  string // the source of the evidence, for messages
	// IsHiddenDrive marks a result of [Store.ListDisputedDrives]. Instance is then the guest that is defined with Device, and can be
	// the ARQ's own.
	IsHiddenDrive bool
	disputed      []hardware.Address // the hidden drives that may have changed places
}

// String describes the evidence.
func (r *Rival) String() string {
	if r.IsHiddenDrive {
		return fmt.Sprintf("drives may have changed places: instance %s is defined with drive %s, which is not bound to it, "+
			"and the agent sees no serial number at %s", r.Instance, r.Device, hardware.JoinAddresses(r.disputed))
	}
	return fmt.Sprintf("according to %s, its device %s has since gone to instance %s", r.Witness, r.Device, r.Instance)
}

// FindRival returns a rival that the agent's reports show for the bound ARQs of one instance, or nil.
func (s *Store) FindRival(ctx context.Context, bound []arq.Request) (rival *Rival, err error) {
	if len(bound) == 0 {
		return nil, nil
	}
	err = s.readWithoutTx(ctx, "FindRival", func(t *tx) error {
		isChecked := map[string]bool{} // by device, because a set has many ARQs
		for _, q := range bound {
			if !q.Device.NeedsCleanup() || isChecked[q.Device.UUID] {
				continue
			}
			isChecked[q.Device.UUID] = true
			if rival, err = t.findLaterOwner(ctx, q); rival != nil || err != nil {
				return err
			}
		}
		rival, err = t.findDefinedRival(ctx, bound)
		return err
	})
	return rival, err
}

// findLaterOwner returns the owner that the agent has recorded after it erased the data of an ARQ's instance.
func (t *tx) findLaterOwner(ctx context.Context, q arq.Request) (*Rival, error) {
	saved, err := t.readSavedState(ctx, q.Device.UUID)
	if _, isUnreadable := errors.AsType[*unreadableStateError](err); isUnreadable { // the agent replaces it within a minute
		return nil, nil
	}
	mayBeHolder := func(owner pool.Tenancy) bool {
		return owner.Instance == "" || strings.EqualFold(owner.Instance, q.InstanceUUID)
	}
	if err != nil || len(saved.Tenancies) == 0 || slices.ContainsFunc(saved.Tenancies, mayBeHolder) {
		return nil, err
	}
	last, _, err := t.lastBind(ctx, q.Device.UUID)
	// A state that lacks the bind is older than it, and names an earlier owner.
	if err != nil || !slices.Contains(saved.Bindings, last.binding()) {
		return nil, err
	}
	return &Rival{Instance: saved.Tenancies[0].Instance, Device: q.Device.UUID, Witness: "the agent's record"}, nil
}

// findDefinedRival returns a rival that the libvirt definitions show.
func (t *tx) findDefinedRival(ctx context.Context, bound []arq.Request) (*Rival, error) {
	host, err := t.readHostWithGuests(ctx, bound)
	if host == nil {
		return nil, err
	}
	disputed, err := t.listDisputedDrives(ctx, host)
	if err != nil {
		return nil, err
	}
	for _, q := range bound {
		if rival := disputed[q.Device.UUID]; rival != nil {
			return rival, nil
		}
	}
	return t.findCardRival(ctx, host, bound)
}

// findCardRival returns a guest that is defined with a card of the ARQs. One definition can be stale, so the holder's own
// must also name a device for which it has no ARQ.
func (t *tx) findCardRival(ctx context.Context, host *Host, bound []arq.Request) (*Rival, error) {
	own := strings.ToLower(bound[0].InstanceUUID)
	isDefined := func(d reconcile.Device) bool { return slices.Contains(host.Hardware.ListGuestsOf(&d), own) }
	if !slices.ContainsFunc(host.Devices, isDefined) {
		return nil, nil
	}
	for _, guest := range host.Hardware.Guests {
		i := slices.IndexFunc(bound, func(q arq.Request) bool { return isCardAmong(q, guest.Functions) })
		if i < 0 || guest.Instance == own {
			continue
		}
		history, err := t.readBindHistory(ctx, guest.Instance)
		if err != nil {
			return nil, err
		}
		// After a renumbering that the database has lost, two restored servers can be defined with each other's cards.
		mayHaveSwapped := guest.IsUncertain && len(history) > 0
		if !mayHaveSwapped {
			return &Rival{Instance: guest.Instance, Device: bound[i].Device.UUID, Witness: "libvirt's definitions"}, nil
		}
	}
	return nil, nil
}

// readHostWithGuests returns the host of an instance's ARQs, or nil if its guests without ARQs cannot be evidence against them.
// For cards, that takes the instance's own guest and another.
func (t *tx) readHostWithGuests(ctx context.Context, bound []arq.Request) (*Host, error) {
	if present, err := t.hasVersion(ctx, hardwareVersion); !present {
		return nil, err
	}
	q := bound[0]
	if q.Handle == nil {
		return nil, nil
	}
	rows, err := t.readHandleStatuses(ctx, []int64{q.Handle.ID}, q.Hostname)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	guests := decodeStatus(rows[0].Status).Guests
	hasOwnGuest := slices.ContainsFunc(guests, func(g hardware.Guest) bool { return strings.EqualFold(g.Instance, q.InstanceUUID) })
	hasDrive := slices.ContainsFunc(bound, func(q arq.Request) bool { return q.Device.Type == arq.DeviceTypeNVMe })
	mayDisputeCard := hasOwnGuest && len(guests) > 1
	mayDisputeDrive := hasDrive && len(guests) > 0
	if !mayDisputeCard && !mayDisputeDrive {
		return nil, nil
	}
	f, err := t.readFleet(ctx, FleetQuery{Host: rows[0].Host})
	if err != nil {
		return nil, err
	}
	return f.OnlyHost(), nil
}

// isCardAmong reports whether an ARQ holds one of the functions. It is false for a drive, whose recorded owner is better evidence.
func isCardAmong(q arq.Request, functions []hardware.Address) bool {
	if q.Handle == nil || q.Device.Type == arq.DeviceTypeNVMe {
		return false
	}
	use, isFunction := arq.UseOf(q.Handle.Type, q.Handle.Info.String(), "")
	return isFunction && !use.Mediated && slices.Contains(functions, hardware.Address(use.Address))
}
