package storetest

import (
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/hardware"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
)

// saveGroups spreads the handles of each device over n IOMMU groups.
func (f *fixture) saveGroups(n int, devices ...reconcile.Device) {
	f.Helper()

	var scan []pci.Device
	for _, d := range devices {
		for i, h := range d.Deployables[0].Handles {
			use, _ := arq.UseOf(h.Type, h.Info, "")
			scan = append(scan, pci.Device{Address: use.Address, IOMMUGroup: new(i % n)})
		}
	}

	f.ok(f.SaveTopology(f.ctx, f.host, pci.NewTopology(scan)))
}

func (f *fixture) wantConflict(d reconcile.Device) {
	f.Helper()
	q, err := f.BeginBind(f.ctx, f.bindTo(f.requests(1)[0], d.Deployables[0]))
	if q.State != arq.BindFailed || err == nil || !strings.Contains(err.Error(), string(pci.ConflictGroup)) {
		f.Fatalf("bind: %s, %v; want a conflict", q.State, err)
	}
}

func restoreRefusesConflict(t *testing.T, target Target) {
	f, instance, other := newFixture(t, target, nil), uuid.NewString(), uuid.NewString()
	ds := f.insert(f.device(1, 1), f.device(2, 1))
	f.saveGroups(1, ds...)
	held := f.bindInstance(instance, ds[0])
	f.deleteAll(held)

	blocking := f.bindInstance(other, ds[1])
	f.wantRestoreRefused(instance, "held by instance "+other)

	handles, err := f.ReadHandleStatus(f.ctx, f.host)
	f.ok(err)
	if handles[0].Held || !strings.Contains(handles[0].Conflict, other) {
		t.Errorf("first handle = %+v, want it free but in conflict with %s", handles[0], other)
	}
	if handles[1].Instance != other || handles[1].Conflict != "" {
		t.Errorf("second handle = %+v, want it held by %s without a conflict", handles[1], other)
	}

	f.deleteAll(blocking)
	f.wantRestored(held)
	f.wantConflict(ds[1])
}

// markUnusable stores an inspection in which only the function of h is unusable.
func (f *fixture) markUnusable(h reconcile.Handle) {
	f.Helper()

	use, _ := arq.UseOf(h.Type, h.Info, "")
	address := hardware.Address(use.Address)
	f.ok(f.SaveInspection(f.ctx, f.host, hardware.Inspection{
		Functions: []hardware.Function{{Address: address, IDs: "8086:347a", IsWatched: true}},
		Findings:  []hardware.Finding{{Address: address, Code: hardware.Bridge}},
	}))
}

func restoreRefusesUnusableSubstitute(t *testing.T, target Target) {
	f, instance := newFixture(t, target, nil), uuid.NewString()
	d := f.insert(f.device(1, 2))[0]
	handles := d.Deployables[0].Handles
	f.markUnusable(handles[1])
	held := f.bindInstance(instance, d)
	f.deleteAll(held)

	other := f.bindInstance(uuid.NewString(), d)
	f.wantRestoreRefused(instance, "no guest can start with")

	f.deleteAll(other)
	f.markUnusable(handles[0])
	f.wantRestored(held) // the guest is still defined with its own function
}

func damagedTopologyIsReplaced(t *testing.T, target Target) {
	f := newFixture(t, target, nil)
	ds := f.insert(f.device(1, 1), f.device(2, 1), f.device(3, 1))
	f.saveGroups(1, ds...)
	damage := func() { f.raw("UPDATE go_cyborg_topologies SET topology = '[{' WHERE hostname = '%s'", f.host) }

	wantRefused := func() {
		t.Helper()
		q, err := f.BeginBind(f.ctx, f.bindTo(f.requests(1)[0], ds[0].Deployables[0]))
		if q.State != arq.BindFailed || err == nil || !strings.Contains(err.Error(), "topology is damaged") {
			t.Fatalf("bind: %s, %v; want a refusal that names the topology", q.State, err)
		}
	}

	damage()
	wantRefused()

	f.markUnusable(ds[2].Deployables[0].Handles[0])
	wantRefused()

	f.saveGroups(1, ds...)
	f.bindInstance(uuid.NewString(), ds[0])
	f.wantConflict(ds[1])

	damage()
	f.ok(f.RenameHost(f.ctx, f.host, f.host+"-new"))
}

func uncleanDrivesHoldTheirGroup(t *testing.T, target Target) {
	f := newFixture(t, target, nil)
	ds := f.insert(f.nvmeDevice(1), f.nvmeDevice(2), f.device(3, 1))
	f.saveGroups(1, ds...)
	held := f.bindInstance(uuid.NewString(), ds[0], ds[1])
	f.deleteAll(held)
	f.wantConflict(ds[2])

	for _, q := range f.wantRestored(held) { // as a Python API deletes
		f.raw("DELETE FROM extended_accelerator_requests WHERE id = %d", q.ID)
		f.raw("UPDATE attach_handles SET in_use = FALSE WHERE id = %d", q.Handle.ID)
	}

	f.wantConflict(ds[2])
}

func bindPrefersOwnGroup(t *testing.T, target Target) {
	f := newFixture(t, target, nil)
	d := f.insert(f.device(1, 6))[0]
	f.saveGroups(2, d)
	f.bindInstance(uuid.NewString(), d, d, d)
	f.bindInstance(uuid.NewString(), d)
	f.wantConflict(d)

	f.ok(f.RenameHost(f.ctx, f.host, f.host+"-new"))
	f.wantConflict(d)
}

func cleanupWaitsForGuestOfRelative(t *testing.T, target Target) {
	f := newFixture(t, target, nil)
	ds := f.insert(f.device(1, 1), f.device(2, 1))
	pf, _ := arq.UseOf(arq.HandlePCI, ds[0].Deployables[0].Handles[0].Info, "")
	vf, _ := arq.UseOf(arq.HandlePCI, ds[1].Deployables[0].Handles[0].Info, "")
	f.ok(f.SaveTopology(f.ctx, f.host, pci.NewTopology([]pci.Device{{Address: pf.Address}, {Address: vf.Address, Parent: &pf.Address}})))

	held := f.bindInstance(uuid.NewString(), ds[1])
	if host, err := f.FindUsedHost(f.ctx, ds[0].Deployables[0].Name); host != f.host {
		t.Errorf("FindUsedHost() = %q, %v", host, err)
	}

	f.ok(f.RemoveTopology(f.ctx, f.host)) // has no effect while the host has devices

	for _, d := range ds {
		now, _, err := f.Device(f.ctx, d.UUID)
		f.ok(err)

		_, err = f.Commit(f.ctx, reconcile.DevicePlan{
			Have: &now,
			Steps: []reconcile.Step{
				reconcile.SetBoard{Type: d.Type, Vendor: d.Vendor, Model: d.Model, StdBoardInfo: new(arq.AddCleanerMark(""))},
			},
		})
		f.ok(err)
	}

	wantRefused := func(reason string) {
		t.Helper()
		if err := f.BeginCleanup(f.ctx, ds[0].UUID, uuid.NewString()); err == nil || !strings.Contains(err.Error(), reason) {
			t.Fatalf("cleanup of the parent: %v; want a refusal with %q", err, reason)
		}
	}

	wantRefused(held[0].InstanceUUID)
	f.deleteAll(held)
	wantRefused("awaits cleanup")

	for _, d := range []reconcile.Device{ds[1], ds[0]} {
		attempt := uuid.NewString()
		f.ok(f.BeginCleanup(f.ctx, d.UUID, attempt))
		f.ok(f.FinishCleanup(f.ctx, d.UUID, attempt, cyborg.Available, ""))
	}
}
