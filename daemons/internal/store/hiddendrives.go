package store

import (
	"context"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/hardware"
	"github.com/go-cyborg/cyborg/reconcile"
)

// A drive is hidden while its agent does not know its serial number. A restored database can then list another drive at its
// address, and only the guests' definitions contradict that.

// HiddenDriveAdvice says how to settle a [Rival] with IsHiddenDrive.
const HiddenDriveAdvice = "stop the servers concerned, bind these drives to the nvme driver, and wait for the host's next report; " +
	"if that instance no longer exists, remove its libvirt definition afterwards"

// ListDisputedDrives returns the evidence against the hidden drives of a host, by device UUID. If a guest is defined with a hidden
// drive that it does not hold, that drive and the guest's own hidden drives may have changed places. An earlier bind
// of that drive does not show that the definition is stale, because the database may have lost a later one.
func (s *Store) ListDisputedDrives(ctx context.Context, host *Host) (rivals map[string]*Rival, err error) {
	if len(host.Hardware.Guests) == 0 {
		return nil, nil
	}
	err = s.readWithoutTx(ctx, "ListDisputedDrives", func(t *tx) error {
		rivals, err = t.listDisputedDrives(ctx, host)
		return err
	})
	return rivals, err
}

func (t *tx) listDisputedDrives(ctx context.Context, host *Host) (map[string]*Rival, error) {
	hidden, err := t.listHiddenDrives(ctx, host)
	if err != nil {
		return nil, err
	}
	rivals := map[string]*Rival{}
	for _, defined := range hidden {
		for _, guest := range host.Hardware.ListGuestsOf(&defined) {
			if host.isHeldBy(&defined, guest) { // it has been bound since the report
				continue
			}
			held := slices.DeleteFunc(slices.Clone(hidden), func(d reconcile.Device) bool { return !host.isHeldBy(&d, guest) })
			rival := &Rival{Instance: guest, Device: defined.UUID, IsHiddenDrive: true}
			for _, d := range append(held, defined) {
				rivals[d.UUID] = rival
				rival.disputed = append(rival.disputed, hardware.ListAddresses(&d)...)
			}
			slices.SortFunc(rival.disputed, hardware.Address.Compare)
			rival.disputed = slices.Compact(rival.disputed)
		}
	}
	return rivals, nil
}

func (t *tx) listHiddenDrives(ctx context.Context, host *Host) (hidden []reconcile.Device, err error) {
	if present, err := t.hasVersion(ctx, registerVersion); !present {
		return nil, err
	}
	register, err := t.readRegister(ctx, host.State.Host)
	if err != nil {
		return nil, err
	}
	for _, d := range host.Devices {
		if d.Type == arq.DeviceTypeNVMe && slices.ContainsFunc(hardware.ListAddresses(&d), register.IsUnverified) {
			hidden = append(hidden, d)
		}
	}
	return hidden, nil
}

func (h *Host) isHeldBy(d *reconcile.Device, instance string) bool {
	isInstance := func(holder reconcile.Holder) bool { return strings.EqualFold(holder.Instance, instance) }
	for _, p := range d.Deployables {
		for _, handle := range p.Handles {
			if slices.ContainsFunc(h.Holders[handle.ID], isInstance) {
				return true
			}
		}
	}
	return false
}
