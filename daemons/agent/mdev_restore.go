package agent

import (
	"context"
	"errors"
	"io/fs"
	"maps"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
)

// boundMdev describes a mediated device that is bound to an ARQ.
type boundMdev struct {
	parent pci.Address
	kind   string
}

// listBoundMdevs returns the bound mediated devices by handle UUID.
func listBoundMdevs(have *reconcile.Inventory) map[string]boundMdev {
	bound := map[string]boundMdev{}
	for _, d := range have.Devices {
		for _, p := range d.Deployables {
			if p.DriverName != nil && *p.DriverName == arq.MdevDriverName { // Nova creates these devices
				continue
			}
			for _, h := range p.Handles {
				if h.Type != arq.HandleMDEV || len(h.ARQs) == 0 {
					continue
				}
				info, infoErr := arq.ParseHandleInfo(h.Info)
				parent, addressErr := info.Address()
				if kind, err := info.Text("asked_type"); errors.Join(infoErr, addressErr, err) == nil {
					bound[h.UUID] = boundMdev{parent, kind}
				}
			}
		}
	}
	return bound
}

// restoreMdevs recreates mediated devices, which do not survive a reboot. It covers only the devices that were bound
// when the agent started; later binds create their own devices. Failures are retried at each report, because the vGPU
// driver may load late. The stored inventory, have, is nil if it could not be read.
func (a *Agent) restoreMdevs(ctx context.Context, have *reconcile.Inventory) {
	if have == nil {
		return
	}
	bound := listBoundMdevs(have)
	if host := a.hostname(); a.restoredHost != host {
		a.restoredHost, a.missingMdevs = host, bound
	}
	maps.DeleteFunc(a.missingMdevs, func(uuid string, m boundMdev) bool {
		now, isBound := bound[uuid] // the parent may have a new address
		if !isBound || now.kind != m.kind {
			return true
		}
		return !a.census.isMismatched(now.parent) && a.restoreMdev(ctx, uuid, now)
	})
}

// restoreWithoutReport recreates mediated devices after a failed discovery. It does nothing if the cause of the failure
// is a configuration error.
func (r *reportAttempt) restoreWithoutReport(ctx context.Context, cause error) {
	a := r.agent
	_, isFatal := errors.AsType[*ConfigError](cause)
	hasMediator := a.cfg.FallbackMediator != nil || a.findMediator(deviceKey{}) >= 0
	if isFatal || !hasMediator {
		return
	}
	if have, err := r.readStored(ctx); err == nil { // otherwise the next report retries
		a.restoreMdevs(ctx, &have)
	}
}

func (a *Agent) restoreMdev(ctx context.Context, uuid string, m boundMdev) (isDone bool) {
	isCreated, err := callWithin(mdevLimit, func() (isCreated bool, err error) {
		err = a.withMediator(ctx, m.parent, a.cfg.FallbackMediator, func(mediator Mediator) error {
			if _, ok := a.requestedMdevs.Load(uuid); ok { // the agent has since been asked to create or remove this device
				return nil
			}
			isCreated = true
			return mediator.CreateMdev(ctx, m.parent, m.kind, uuid)
		})
		return isCreated, err
	})
	log := a.log.With("handle", uuid, "device", m.parent.String(), "type", m.kind)
	switch {
	case errors.Is(err, fs.ErrExist):
	case err != nil:
		log.Error("cannot recreate the mediated device of a bound ARQ; its guest cannot start; will retry", "error", err)
		return false
	case isCreated:
		log.Info("recreated the mediated device of a bound ARQ")
	}
	return true
}
