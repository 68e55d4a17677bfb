package instances

import (
	"context"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/reconcile"
)

// A stopped guest's definition keeps a mediated device that may have gone to another server. A rebuild does not trust it then.

// listContenders returns the other guests that are defined with a mediated device, unless the server runs on it.
func (r *restoration) listContenders(name string) []string {
	h := reconcile.Handle{UUID: name}
	if isAddress(name) || r.runsOn(h) {
		return nil
	}
	return r.listOtherUsers(h)
}

// isOverriddenByOperator reports whether --device takes the place of a mediated device in the server's definition. It does if
// another guest is defined with that device too, and the operator names an attach handle of the same deployable.
func (r *restoration) isOverriddenByOperator(name string) bool {
	for _, d := range r.site.Devices {
		for _, p := range d.Deployables {
			if hasNamedHandle(&p, r.Devices) && hasNamedHandle(&p, []string{name}) {
				return len(r.listContenders(name)) > 0
			}
		}
	}
	return false
}

// checkContestedMdevs refuses a rebuilt plan with a mediated device that another server on the host may have.
func (r *restoration) checkContestedMdevs(ctx context.Context) error {
	for _, a := range r.plan.Devices {
		if slices.Contains(r.plan.Spares, a.HandleUUID) { // the store picks a free handle of a spare
			continue
		}
		for _, contender := range r.listContenders(a.HandleUUID) {
			if err := r.checkContender(ctx, contender, a.HandleUUID); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkContender lets the operator decide only between two stopped guests that are both defined with the mediated device.
func (r *restoration) checkContender(ctx context.Context, contender, mdev string) error {
	other, err := r.Cloud.LookUp(ctx, contender)
	if err != nil || !strings.EqualFold(other.Host, r.Host) {
		return err
	}
	isMdev := namesHandle(reconcile.Handle{UUID: mdev})
	if !slices.ContainsFunc(r.Devices, isMdev) {
		return refuse("its mediated device %s is also in the definition of server %s; name its devices with --device, "+
			"and give a free attach handle of the card if the other server has this one", mdev, contender)
	}
	isDefined := slices.ContainsFunc(r.view.Guests[strings.ToLower(r.server.ID)], isMdev)
	if mayBeRunning(other.Server) {
		advice := "give a free attach handle of the card with --device"
		isHeld := slices.ContainsFunc(listHandles(r.site.Devices), func(h *reconcile.Handle) bool { return isMdev(h.UUID) && h.Held() })
		if isDefined && !isHeld { // otherwise a stop may only lead to another refusal
			advice += ", or stop that server"
		}
		return refuse("server %s on the same host has one of its devices, %s, and is powered on; %s", contender, mdev, advice)
	}
	if isDefined {
		return nil
	}
	return r.checkRivalHasLeft(ctx, contender, mdev)
}
