package conductor_test

import (
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/go-cyborg/cyborg/daemons/internal/conductor"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/reconcile/placement"
	"github.com/go-cyborg/cyborg/reconcile/placement/memory"
	"github.com/go-cyborg/cyborg/reconcile/reconciletest"
)

// Two hosts report the same deployable name, and the first host owns the provider. Forgetting the second host must keep
// the provider, with or without allocations.
func TestForgetLeavesForeignProviders(t *testing.T) {
	t.Parallel()
	for name, allocated := range map[string]bool{"free": false, "allocated": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const second = "compute-2"
			h := newHosts(t, hostname, second)
			r := newRig(t, rigConfig{Placement: memory.Client(h).Transport})
			report := func(host string) {
				t.Helper()
				if err := r.conductor.ReportData(as(t, true, ""), host, []*cyborg.DriverDevice{device(hostname, 0, 1)}); err != nil {
					t.Fatal(err)
				}
			}
			report(hostname)
			if allocated {
				c := reconciletest.Consumer{Project: "p", User: "u", Allocations: map[string]map[string]int{reconcile.ProviderUUID(crashName(0)): {"CUSTOM_PCI": 1}}}
				if err := h.Placement.PutAllocations("guest", nil, c); err != nil {
					t.Fatal(err)
				}
			}
			before := r.state(t, h)
			report(second)
			client := placement.NewNoAuth("http://placement.invalid", memory.Client(h), placement.Config{})
			gone, err := conductor.Forgetter{Store: r.store, Placement: client, Providers: client}.Forget(t.Context(), second, false)
			if err != nil || len(gone.Devices) != 1 {
				t.Errorf("%+v, %v", gone, err)
			}
			if diff := cmp.Diff(before, r.state(t, h)); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// Forget removes disabled devices, and the providers of a host that was renamed in Placement.
func TestForgetRemovesDisabledAndRenamed(t *testing.T) {
	t.Parallel()
	for name, renamed := range map[string]bool{"disabled": false, "renamed": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHosts(t, hostname)
			r := newRig(t, rigConfig{Placement: memory.Client(h).Transport})
			if err := r.conductor.ReportData(as(t, true, ""), hostname, []*cyborg.DriverDevice{device(hostname, 0, 1), device(hostname, 1, 1)}); err != nil {
				t.Fatal(err)
			}
			if err := r.store.SaveTopology(t.Context(), hostname, pci.NewTopology([]pci.Device{{}})); err != nil {
				t.Fatal(err)
			}
			if _, err := r.db.Exec("UPDATE devices SET status = 'maintaining'"); err != nil {
				t.Fatal(err)
			}
			root := h.Placement.Providers(hostname, "", "")[0].UUID
			if renamed {
				if err := h.Placement.RenameProvider(root, "another"); err != nil {
					t.Fatal(err)
				}
			}
			client := placement.NewNoAuth("http://placement.invalid", memory.Client(h), placement.Config{})
			gone, err := conductor.Forgetter{Store: r.store, Placement: client, Providers: client}.Forget(t.Context(), hostname, false)
			if err != nil || len(gone.Devices) != 2 {
				t.Errorf("%+v, %v", gone, err)
			}
			if left := h.Placement.Providers("", "", root); len(left) != 1 {
				t.Errorf("providers %v are left", left)
			}
			if left, err := r.store.TopologyHosts(t.Context()); err != nil || len(left) > 0 {
				t.Errorf("topologies %v are left: %v", left, err)
			}
		})
	}
}

// The host was renamed and has not reported since. Forgetting the new name must not remove a device bound under the old
// one.
func TestForgetKeepsDeviceBoundUnderFormerName(t *testing.T) {
	t.Parallel()
	const now = "another"
	h := newHosts(t, hostname)
	r := newRig(t, rigConfig{Placement: memory.Client(h).Transport})
	if err := r.conductor.ReportData(as(t, true, ""), hostname, []*cyborg.DriverDevice{device(hostname, 0, 1), device(hostname, 1, 1)}); err != nil {
		t.Fatal(err)
	}
	if _, err := r.db.Exec("UPDATE attach_handles SET in_use = TRUE WHERE id = (SELECT MIN(id) FROM attach_handles)"); err != nil {
		t.Fatal(err)
	}
	if err := h.Placement.RenameProvider(h.Placement.Providers(hostname, "", "")[0].UUID, now); err != nil {
		t.Fatal(err)
	}
	client := placement.NewNoAuth("http://placement.invalid", memory.Client(h), placement.Config{})
	var held *conductor.HeldError
	gone, err := conductor.Forgetter{Store: r.store, Placement: client, Providers: client}.Forget(t.Context(), now, false)
	if !errors.As(err, &held) || len(gone.Devices) != 0 {
		t.Errorf("%+v, %v", gone, err)
	}
	if inv, err := r.store.Inventory(t.Context(), hostname); err != nil || len(inv.Devices) != 2 {
		t.Errorf("%d devices are left, %v", len(inv.Devices), err)
	}
}
