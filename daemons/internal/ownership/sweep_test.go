package ownership_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/ownership"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
)

func TestARQIsReleasedOnlyOnPositiveEvidence(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change         func(c *cloud, instance string)
		arqs, reserved int
		fails          bool
	}{
		"deleted":               {change: func(*cloud, string) {}},
		"still allocated":       {change: func(c *cloud, id string) { c.allocate(id, providerOf(0)) }, arqs: 1},
		"allocated elsewhere":   {change: func(c *cloud, id string) { c.allocate(id, providerOf(1)) }, arqs: 1, reserved: 1},
		"soft-deleted":          {change: func(c *cloud, _ string) { c.deleted[0].Status = "SOFT_DELETED" }, arqs: 1, reserved: 1},
		"cell down":             {change: func(c *cloud, _ string) { c.deleted[0].Status = "UNKNOWN" }, arqs: 1, reserved: 1},
		"unknown to Nova":       {change: func(c *cloud, _ string) { c.deleted = nil }, arqs: 1, reserved: 1},
		"Nova answers 403":      {change: func(c *cloud, _ string) { c.failPath("/servers", 403) }, arqs: 1, reserved: 1},
		"Nova answers 404":      {change: func(c *cloud, _ string) { c.failPath("/servers", 404) }, arqs: 1, reserved: 1},
		"release is off":        {change: func(c *cloud, _ string) { c.cfg.Servers = nil; c.restart() }, arqs: 1, reserved: 1},
		"Placement answers 404": {change: func(c *cloud, _ string) { c.failPath("/allocations", 404) }, arqs: 1, fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			withCloud(t, func(c *cloud) {
				c.report(2, 1)
				q := c.bind(tenant, arq.PinNone)
				c.deleteServer(q.InstanceUUID)
				tc.change(c, q.InstanceUUID)
				if err := c.sweep(4); (err != nil) != tc.fails || c.orphans != tc.reserved {
					c.Errorf("Sweep() = %v with %d orphans", err, c.orphans)
				}
				c.wantARQs(tc.arqs)
				c.wantReserved(0, tc.reserved)
				c.wantLogged("cyborg-manage arq release", tc.reserved)
				c.wantLogged("released ARQ", 1-tc.arqs)
			})
		})
	}
}

func TestWithholdingKeepsManualReservationAcrossReportsAndRestarts(t *testing.T) {
	withCloud(t, func(c *cloud) {
		c.report(1, 8)
		c.setReserved(0, 2)
		c.allocate(c.bind(tenant, arq.PinNone).InstanceUUID, providerOf(0))
		first, second := c.bind(tenant, arq.PinNone), c.bind(tenant, arq.PinNone)
		c.ok(c.sweep(2))
		c.report(1, 9)
		c.wantReserved(0, 4)
		c.allocate(first.InstanceUUID, providerOf(0))
		c.ok(c.sweep(1))
		c.wantReserved(0, 3)
		c.exec("DELETE FROM extended_accelerator_requests WHERE uuid = ?", second.UUID) // as a Python API does
		c.restart()
		c.ok(c.sweep(1))
		c.wantReserved(0, 2)
		if left, err := c.cfg.Store.Withholdings(c.Context()); err != nil || len(left) > 0 {
			c.Errorf("Withholdings() = %v, %v", left, err)
		}
	})
}

func TestReleaseKeepsUnusableUnitReserved(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]string{
		"disabled device":      "UPDATE devices SET status = 'maintaining'",
		"missing device":       "UPDATE deployables SET rp_uuid = NULL",
		"mdev not yet removed": "UPDATE attach_handles SET attach_type = 'MDEV'",
	} {
		t.Run(name, func(t *testing.T) {
			withCloud(t, func(c *cloud) {
				c.report(1, 1)
				q := c.bind(tenant, arq.PinNone)
				c.ok(c.sweep(1))
				c.exec(change)
				c.deleteServer(q.InstanceUUID)
				c.ok(c.sweep(2))
				c.wantARQs(0)
				c.wantReserved(0, 1)
			})
		})
	}
}

// In the middle of a sweep, the orphaned ARQ is deleted and a second conductor runs its own sweep. The test tries this
// interruption before each HTTP request.
func TestOverlappingSweepsLeakNoReservation(t *testing.T) {
	withCloud(t, func(c *cloud) {
		c.report(1, 2)
		for at, reached := 1, true; reached; at++ {
			q, n := c.bind(tenant, arq.PinNone), 0
			c.fail = func(*http.Request) int {
				if n++; n == at {
					_, err := c.cfg.Store.Release(c.Context(), q.UUID, arq.LeaveDelete)
					c.ok(err)
					c.ok(ownership.New(c.cfg).Sweep(c.Context()))
				}
				return 0
			}
			c.ok(c.sweep(1))
			if reached = n >= at; reached {
				c.ok(c.sweep(1))
				c.wantReserved(0, 0)
			}
		}
		c.wantReserved(0, 1)
	})
}

func TestOneFailingInstanceDoesNotBlockOthers(t *testing.T) {
	withCloud(t, func(c *cloud) {
		c.report(1, 8)
		for range 8 {
			c.deleteServer(c.bind(tenant, arq.PinNone).InstanceUUID)
		}
		c.failPath(c.deleted[0].ID, 500)
		if c.sweep(1) == nil {
			c.Error("the failure was not reported")
		}
		c.wantARQs(1)
	})
}

func TestProjectFollowsAllocationUnlessPinned(t *testing.T) {
	withCloud(t, func(c *cloud) {
		c.report(1, 8)
		want := map[string]string{c.bind("admin", arq.PinNone).UUID: "admin"} // no allocation
		for pin, project := range map[arq.Pin]string{arq.PinNone: tenant, arq.PinExplicit: "admin", arq.PinUnverified: "admin"} {
			q := c.bind("admin", pin)
			c.allocate(q.InstanceUUID, providerOf(0))
			want[q.UUID] = project
		}
		c.ok(c.sweep(3))
		for id, project := range want {
			if q, err := c.cfg.Store.Request(c.Context(), id); err != nil || q.ProjectID != project {
				c.Errorf("project %q, %v; want %q", q.ProjectID, err, project)
			}
		}
		c.wantLogged("moved ARQ", 1)
	})
}

func TestWithoutExtensionTablesOnlyReleaseRuns(t *testing.T) {
	withCloud(t, func(c *cloud) {
		c.exec("DROP TABLE go_cyborg_version; DROP TABLE go_cyborg_project_pins; DROP TABLE go_cyborg_withholdings")
		c.cfg.Store = c.openStore()
		c.restart()
		c.report(1, 2)
		c.allocate(c.bind("admin", arq.PinExplicit).InstanceUUID, providerOf(0))
		c.deleteServer(c.bind(tenant, arq.PinNone).InstanceUUID)
		c.ok(c.sweep(2))
		c.wantARQs(1)
		c.wantLogged("moved ARQ", 0)
	})
}

func TestRequestRateWithTenThousandARQs(t *testing.T) {
	if testing.Short() {
		t.Skip("stores thousands of ARQs; make check runs it")
	}
	t.Parallel()
	const arqs = 10_000
	for _, units := range []int{1, 16} {
		t.Run(fmt.Sprint(units, " per provider"), func(t *testing.T) {
			withCloud(t, func(c *cloud) {
				instances := c.fillDevices(arqs/units, units)
				c.ok(c.sweep(3))
				c.Logf("%.2f requests per second", float64(len(c.requests))/180)
				if len(c.requests) > 180 {
					c.Errorf("%d requests in 3 minutes, want at most one per second", len(c.requests))
				}
				for i := range len(c.requests) - 10 {
					if c.requests[i+10].Sub(c.requests[i]) < 2*time.Second {
						c.Fatalf("more than 10 requests within 2 seconds at %s", c.requests[i])
					}
				}

				// Devices 0 and 1 are reserved like NVMe drives, so only Nova's listings reveal their leaks.
				start := time.Now()
				c.setReserved(0, units)
				c.setReserved(1, units)
				for range 450 { // more than two pages of unrelated deletions
					c.deleteServer(uuid.NewString())
				}
				c.deleteServer(instances[providerOf(0)])
				c.deleted = append(c.deleted,
					deletedServer{ID: instances[providerOf(1)], Status: "DELETED", vmState: "building", Created: start},
					deletedServer{ID: instances[providerOf(2)], Status: "DELETED"}) // deleted long ago
				for device := range 4 { // Nova does not know the fourth
					c.ok(c.placement.DeleteAllocations(instances[providerOf(device)]))
				}
				c.ok(c.sweep(1))
				c.wantReserved(3, 1)
				c.ok(c.sweep(1))
				c.wantARQs(arqs - 3)
				c.wantReserved(2, 0)
				if took := time.Since(start); took > 5*time.Minute {
					c.Errorf("the release took %s of simulated time", took)
				}
			})
		})
	}
}

// Reserved providers hide their orphans from the capacity queries, and Nova's listings omit old deletions.
func TestProjectUsageRevealsFaultsAmongThousandsOfARQs(t *testing.T) {
	if testing.Short() {
		t.Skip("stores thousands of ARQs; make check runs it")
	}
	withCloud(t, func(c *cloud) {
		const devices, units = 100, 40
		instances := c.fillDevices(devices, units)
		const move = "UPDATE extended_accelerator_requests SET project_id = ? WHERE instance_uuid = ?"
		for device := range 5 {
			leaked := instances[providerOf(device)]
			c.exec(move, "other", leaked)
			c.setReserved(device, units)
			c.ok(c.placement.DeleteAllocations(leaked))
			c.deleted = append(c.deleted, deletedServer{ID: leaked, Status: "DELETED"})
			c.exec(move, "admin", instances[providerOf(device+5)])
		}
		c.ok(c.sweep(1))
		c.wantLogged("moved ARQ", 5)
		c.wantARQs(devices*units - 5)
	})
}

func TestLastingShortfallIsSearchedOnlyOnce(t *testing.T) {
	withCloud(t, func(c *cloud) {
		orphan := c.fillDevices(20, 20)[providerOf(0)] // unknown to Nova
		c.setReserved(0, 20)
		c.ok(c.placement.DeleteAllocations(orphan))
		c.ok(c.sweep(4))
		c.requests = nil
		if c.ok(c.sweep(1)); c.orphans != 1 || len(c.requests) > 60 {
			c.Errorf("%d orphans and %d requests, want 1 and at most 60", c.orphans, len(c.requests))
		}
	})
}

func TestDeniedProjectUsageDoesNotFailTheSweep(t *testing.T) {
	withCloud(t, func(c *cloud) {
		c.fillDevices(5, 20)
		c.failPath("/usages", http.StatusForbidden)
		c.ok(c.sweep(3))
		c.wantLogged("cannot read project usage", 1)
	})
}

// fillDevices binds and allocates every unit to its own instance. It returns one instance per provider.
func (c *cloud) fillDevices(devices, units int) map[string]string {
	c.report(devices, units)
	c.exec(`INSERT INTO extended_accelerator_requests
		(uuid, instance_uuid, state, substate, project_id, hostname, device_rp_uuid, device_profile_id, device_profile_group_id, attach_handle_id, deployable_id)
		SELECT h.uuid, h.uuid, 'Bound', 'Initial', ?, ?, p.rp_uuid, ?, 0, h.id, p.id FROM attach_handles h JOIN deployables p ON p.id = h.deployable_id`,
		tenant, host, c.profile)
	c.exec("UPDATE attach_handles SET in_use = TRUE")
	bindings, err := c.cfg.Store.Bindings(c.Context(), store.BindingFilter{})
	c.ok(err)
	instances := map[string]string{}
	for _, b := range bindings {
		c.allocate(b.Instance, b.Provider)
		instances[b.Provider] = b.Instance
	}
	return instances
}
