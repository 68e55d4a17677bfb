package reconcile

import "slices"

// Capacity is the result of [Assess] for one resource provider.
type Capacity struct {
	// Device and Deployable point into the facts.
	Device     *Device
	Deployable *Deployable
	Provider   string // UUID

	// Total and Reserved are the inventory that Placement should have. Total exceeds the deployable's NumAccelerators
	// if a report has added reserved units for held handles that have disappeared.
	Total, Reserved int
	// Used counts the units that are bound to an ARQ, and Free those that a new instance can get.
	Used, Free int
	// Causes say why other units are not free, or would not be if their holders left.
	Causes []Cause

	// Withholding is the record to save with Reserved; see [Withholding.Next].
	Withholding Withholding
	// Blocked means that the state of the device reserves all units. The deployable is withdrawn when such a state
	// ends, so the reservation needs no record.
	Blocked bool
	// Publishable means that the state of the device allows the holder of a [Claim] to publish the deployable.
	Publishable bool
	// NeedsAllocations means that the provider's allocations can change the result for this or another provider.
	NeedsAllocations bool
}

// Has reports whether one of the causes has the given code.
func (c *Capacity) Has(code CauseCode) bool {
	return slices.ContainsFunc(c.Causes, func(cause Cause) bool { return cause.Code == code })
}

// Cause explains why units are not free. Several causes can apply to one unit.
type Cause struct {
	Code  CauseCode
	Units int
	// Handle is the ID of the attach handle of a host operation or of an unusable function.
	Handle int64
	// Blocker is the use that causes a conflict, the guest without an ARQ, or the orphaned ARQ. It is nil if only the stored [Withholding] shows
	// the cause.
	Blocker *Blocker
}

// CauseCode identifies a kind of [Cause]. The operator's commands print these values.
type CauseCode string

// The causes that affect all units of a device.
const (
	CauseDrained      CauseCode = "drained"       // an operator has drained the host
	CauseStale        CauseCode = "stale"         // the device needs its agent, which has stopped reporting
	CauseDisabled     CauseCode = "disabled"      // an operator has disabled the device
	CauseErasePending CauseCode = "erase_pending" // the device waits for its cleanup
	CauseErasing      CauseCode = "erasing"       // the cleanup is running
	CauseEraseFailed  CauseCode = "erase_failed"  // the cleanup has failed
	CauseExclusive    CauseCode = "exclusive"     // the device is cleaned between instances, and one has it
	CauseWithdrawn    CauseCode = "withdrawn"     // the deployable is not published
)

// The causes that can affect single units.
const (
	CauseOperation        CauseCode = "operation"         // a host operation holds an attach handle
	CauseOperationUnknown CauseCode = "operation_unknown" // the lease of that operation has expired
	CauseLeaked           CauseCode = "handle_leaked"     // an attach handle is in use without an ARQ
	CauseConflict         CauseCode = "conflict"          // a related PCI function is in use
	CauseGuest            CauseCode = "guest_without_arq" // one of [HostFacts.Guests] has the PCI function, or a related one
	CauseOrphan           CauseCode = "withheld"          // an ARQ holds a unit that its instance has no allocation for
	CauseManual           CauseCode = "reserved"          // an operator has reserved units in Placement
	CauseTooSmall         CauseCode = "too_small"         // the deployable has fewer attach handles than units
	CauseAllocated        CauseCode = "in_use"            // an instance has an allocation but no ARQ, as during a build
)

// The causes in [HostFacts.Unusable]. No guest can start with such a PCI function.
const (
	CauseNoVFIODriver CauseCode = "no_vfio_driver" // the hypervisor does not bind the function, and it has no VFIO driver
	CauseNoVGPUType   CauseCode = "no_vgpu_type"   // the virtual function of a GPU has no vGPU type
	CauseBridge       CauseCode = "bridge"         // the function is a forwarding bridge
	CauseNoIOMMU      CauseCode = "no_iommu"       // the host's IOMMU is off, or VFIO runs the function in no-IOMMU mode
	// CauseAddressChanged means that the host's PCI addresses have changed, and that the function is not identified or is
	// selected differently. Unlike the other causes, it also applies to the function's mediated devices.
	CauseAddressChanged CauseCode = "address_changed"
)
