package ownership_test

import (
	"net/http"
	"testing"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile/placement/memory"
)

// bindInSharedGroups reports two devices whose n-th units share an IOMMU group, and binds a unit of the first.
func (c *cloud) bindInSharedGroups(units uint8) arq.Request {
	c.report(2, int(units))
	var scan []pci.Device
	for i := range 2 * units {
		scan = append(scan, pci.Device{Address: pci.Address{Domain: uint16(i % 2), Bus: i / 2}, IOMMUGroup: new(int(i / 2))})
	}
	c.ok(c.cfg.Store.SaveTopology(c.Context(), host, pci.NewTopology(scan)))
	var unpinned arq.Pin
	return c.bind(tenant, unpinned)
}

func TestConflictStaysReservedUntilAllocationIsGone(t *testing.T) {
	withCloud(t, func(c *cloud) {
		q := c.bindInSharedGroups(3)
		c.allocate(q.InstanceUUID, providerOf(0))
		c.setReserved(1, 1) // by an operator
		c.ok(c.sweep(2))
		c.wantReserved(0, 0)
		c.wantReserved(1, 2)

		_, err := c.cfg.Store.Release(c.Context(), q.UUID, arq.LeaveDelete)
		c.ok(err)
		c.restart()
		c.ok(c.sweep(2))
		c.wantReserved(1, 2)

		c.ok(c.placement.DeleteAllocations(q.InstanceUUID))
		c.failPath("allocations", http.StatusServiceUnavailable)
		if c.sweep(1) == nil {
			c.Error("the sweep hid the outage")
		}
		c.wantReserved(1, 2)
		c.fail = nil
		c.ok(c.sweep(1))
		c.wantReserved(1, 1)
	})
}

func TestUnitAllocatedToHolderIsNotReserved(t *testing.T) {
	withCloud(t, func(c *cloud) {
		q := c.bindInSharedGroups(1)
		both := map[string]map[string]int{providerOf(0): {class: 1}, providerOf(1): {class: 1}}
		c.ok(c.placement.PutAllocations(q.InstanceUUID, nil, memory.Consumer{Project: tenant, Allocations: both}))
		c.ok(c.sweep(1))
		c.wantReserved(1, 0)
	})
}

func TestFailedOrRemovedConflictReservationIsWrittenAgain(t *testing.T) {
	withCloud(t, func(c *cloud) {
		c.allocate(c.bindInSharedGroups(1).InstanceUUID, providerOf(0))
		c.fail = func(r *http.Request) int {
			return map[string]int{http.MethodPut: http.StatusServiceUnavailable}[r.Method]
		}
		if c.tracker.UpdateConflicts(c.Context(), host) == nil {
			c.Error("the update hid the outage")
		}
		c.fail = nil
		c.ok(c.sweep(1))
		c.wantReserved(1, 1)

		c.setReserved(1, 0)
		c.ok(c.tracker.UpdateConflicts(c.Context(), host))
		c.wantReserved(1, 1)

		c.requests = nil
		if c.ok(c.tracker.UpdateConflicts(c.Context(), host)); len(c.requests) > 2 {
			c.Errorf("an unchanged host took %d requests, want only those for its tree", len(c.requests))
		}
	})
}

func TestConflictingUnitIsReservedWhenPublished(t *testing.T) {
	withCloud(t, func(c *cloud) {
		q := c.bindInSharedGroups(3)
		c.allocate(q.InstanceUUID, providerOf(0))
		for range 2 { // without and with a stored withholding
			c.report(1, 3)
			c.reportTo(c.tracker.Publisher(), 2, 3)
			c.wantReserved(0, 0)
			c.wantReserved(1, 1)
			c.ok(c.sweep(1))
			c.wantReserved(1, 1)
		}

		_, err := c.cfg.Store.Release(c.Context(), q.UUID, arq.LeaveDelete)
		c.ok(err)
		c.ok(c.placement.DeleteAllocations(q.InstanceUUID))
		c.ok(c.sweep(1))
		c.wantReserved(1, 0)
	})
}
