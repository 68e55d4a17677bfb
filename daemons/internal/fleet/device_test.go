package fleet_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/fleet"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
)

// summarize formats a host as "STATE FREE/USED/UNSCHEDULABLE REASON...;" for each device, followed by "!PROBLEM...".
func summarize(h fleet.Host) string {
	var b strings.Builder
	for _, d := range h.Devices {
		fmt.Fprintf(&b, " %s %d/%d/%d", d.State, d.Units.Free, d.Units.Used, d.Units.Unschedulable)
		for _, r := range d.Reasons {
			fmt.Fprint(&b, " ", r.Code)
		}
		b.WriteString(";")
	}
	for _, p := range h.Problems {
		fmt.Fprint(&b, " !", p.Code)
	}
	return strings.TrimSpace(b.String())
}

func (c *cloud) details(host string) *fleet.HostDetails {
	h, err := c.Host(c.Context(), host)
	c.ok(err)
	return h
}

// checkCauses creates a host for each cause. A number of free units that differs from Placement's appears as the
// problem placement_mismatch.
func (c *cloud) checkCauses() {
	ctx := c.Context()
	markDirty := func(h string) { c.ok(c.Store.DoubtDevice(ctx, c.device(h, 0).UUID, "test")) }
	for _, tt := range []struct {
		host  string
		cards []card
		want  string
		cause func(host string)
	}{
		{"bound", []card{gpuA, nic, drive}, "used 0/1/0; partial 3/1/0; used 0/1/0;", func(h string) {
			for i := range 3 {
				c.bind(h, i)
			}
		}},
		{"disabled", []card{nic, gpuA}, "used 0/1/3 disabled; free 1/0/0;", func(h string) {
			c.bind(h, 0)
			c.done(c.Store.SetDeviceStatus(ctx, c.device(h, 0).UUID, reconcile.StatusMaintaining))
		}},
		{"drained", []card{gpuA}, "unschedulable 0/0/1 drained;", func(h string) { c.ok(c.Store.DrainHost(ctx, h, "repair")) }},
		{"missing", []card{gpuA, nic}, "free 1/0/0; used 0/1/3 missing_but_held; !missing_but_held", func(h string) {
			c.bind(h, 1)
			c.reports[h] = c.reports[h][:1]
		}},
		{"faulty", []card{gpuA}, "unschedulable 0/0/1 device_faulty; !device_faulty", func(h string) {
			c.reports[h][0].Stub, c.reports[h][0].VendorBoardInfo = true, new(reconcile.FaultPrefix+"I/O error")
		}},
		{"conflict", []card{gpuA, nic}, "used 0/1/0; free 3/0/1 conflict;", func(h string) {
			c.ok(c.Store.SaveTopology(ctx, h, pci.NewTopology([]pci.Device{{IOMMUGroup: new(1)}, {Address: pci.Address{Bus: 1}, IOMMUGroup: new(1)}})))
			c.bind(h, 0)
		}},
		{"orphan", []card{nic}, "partial 2/1/1 withheld reserved; !withheld", func(h string) {
			q := c.bind(h, 0)
			a, err := c.Placement.Allocations(ctx, q.InstanceUUID)
			c.ok(err)
			a.Providers = nil
			c.ok(c.Placement.SetAllocations(ctx, q.InstanceUUID, a))
			c.done(c.Store.SaveWithholding(ctx, store.Withholding{Provider: q.DeviceRPUUID, Device: q.Device.UUID, Units: 1, Manual: 1}))
			c.setReserved(h, 0, 2)
		}},
		{"programming", []card{fpga}, "unschedulable 0/0/2 operation;", func(h string) {
			d, _, err := c.Store.Device(ctx, c.device(h, 0).UUID)
			c.ok(err)
			_, _, err = c.Store.ProgramDeployable(ctx, d.Deployables[0].UUID)
			c.ok(err)
		}},
		{"released", []card{drive}, "cleaning 0/0/1 erase_pending;", func(h string) { c.done(c.Store.Release(ctx, c.bind(h, 0).UUID, arq.LeaveDelete)) }},
		{"overdue", []card{drive}, "cleaning 0/0/1 erase_pending; !erase_overdue", func(h string) {
			markDirty(h)
			c.done(c.db.Exec("UPDATE devices SET updated_at = '2020-01-01 00:00:00' WHERE hostname = ?", h))
		}},
		{"waiting", []card{drive}, "cleaning 0/0/1 erase_waiting; !erase_waiting", func(h string) {
			markDirty(h)
			c.ok(c.Store.SetEraseWait(ctx, c.device(h, 0).UUID, "instance", "the instance still exists"))
		}},
		{"erasing", []card{drive, drive}, "cleaning 0/0/1 erasing; free 1/0/0;", c.beginErase},
		{"expired", []card{drive}, "cleaning 0/0/1 operation_unknown; !operation_unknown", func(h string) {
			c.beginErase(h)
			c.done(c.db.Exec("UPDATE quota_usages SET updated_at = '2020-01-01 00:00:00' WHERE user_id = ?", h))
		}},
		{"failed", []card{drive}, "error 0/0/1 erase_failed; !erase_failed", func(h string) {
			c.beginErase(h)
			c.ok(c.Store.FinishCleanup(ctx, c.device(h, 0).UUID, h, "error", "test"))
		}},
		{"leaked", []card{gpuA}, "unschedulable 0/0/1 handle_leaked; !handle_leaked", func(h string) {
			c.done(c.db.Exec("DELETE FROM extended_accelerator_requests WHERE uuid = ?", c.bind(h, 0).UUID))
		}},
		{"building", []card{gpuA}, "free 1/0/0; !placement_mismatch", func(h string) { c.allocate(h, 0) }},
		{"reserved", []card{nic}, "free 4/0/0; !placement_mismatch", func(h string) { c.setReserved(h, 0, 3) }},
	} {
		c.addHost(tt.host, tt.cards...)
		tt.cause(tt.host)
		c.report(tt.host)
		h := c.details(tt.host)
		c.equal(tt.host, summarize(h.Host), tt.want)
		c.equal(tt.host+": first gap", h.Missing[0].Source, "agent of "+tt.host)
	}
}

func TestEveryCauseIsNamedAndAgreesWithPlacement(t *testing.T) {
	c := newCloud(t)
	c.checkCauses()
	if detail := c.device("conflict", 1).Reasons[0].Detail; !strings.Contains(detail, c.device("conflict", 0).Holders[0].Instance) {
		t.Errorf("%q does not name the holder", detail)
	}
	for _, p := range c.overview().Problems() {
		if p.Remedy == "" {
			t.Errorf("%+v has no remedy", p)
		}
	}
}

func TestStaleHostLosesOnlyUnitsThatNeedTheAgent(t *testing.T) {
	c := newCloud(t)
	c.addHost("cn1", gpuA, drive, fpga)
	c.done(c.db.Exec("UPDATE go_cyborg_hosts SET stale_at = reported_at"))
	c.equal("stale", summarize(c.details("cn1").Host), "free 1/0/0; free 1/0/0; free 2/0/0; !stale")
	c.done(c.db.Exec("UPDATE go_cyborg_hosts SET suspended = TRUE"))
	c.done((&reconcile.Runner{Store: c.Store, Placement: c.Placement}).Run(t.Context(), "cn1", c.reports["cn1"]))
	c.equal("suspended", summarize(c.details("cn1").Host), "free 1/0/0; unschedulable 0/0/1 stale; unschedulable 0/0/2 stale; !stale")
}

func TestSilentHostIsOverdueUntilItIsMarkedStale(t *testing.T) {
	c := newCloud(t)
	c.addHost("cn1", gpuA)
	c.done(c.db.Exec("UPDATE go_cyborg_hosts SET reported_at = '2001-01-01 00:00:00'"))
	host := c.details("cn1").Host
	c.equal("overdue", host.Status()+" "+summarize(host), "overdue free 1/0/0; !report_overdue")
	c.done(c.db.Exec("UPDATE go_cyborg_hosts SET stale_at = reported_at"))
	host = c.details("cn1").Host
	c.equal("stale", host.Status()+" "+summarize(host), "stale free 1/0/0; !stale")
}

func TestRemedyQuotesHostName(t *testing.T) {
	c := newCloud(t)
	c.addHost("rack 1's", gpuA)
	c.ok(c.Store.DrainHost(t.Context(), "rack 1's", ""))
	c.equal("remedy", c.device("", 0).Reasons[0].Remedy, "run `cyborg-manage host resume 'rack 1'\\''s'`")
}
