package reconciletest

import "github.com/go-cyborg/cyborg/reconcile/placement/memory"

// Codes of Placement's errors, which it sends from microversion 1.23.
const (
	CodeUndefined        = memory.CodeUndefined
	CodeConcurrentUpdate = memory.CodeConcurrentUpdate
	CodeInventoryInUse   = memory.CodeInventoryInUse
	CodeDuplicateName    = memory.CodeDuplicateName
	CodeProviderInUse    = memory.CodeProviderInUse
	CodeParent           = memory.CodeParent
)

// Aliases of the types in package [memory], which non-test code should import directly.
type (
	// Placement is a Placement service in memory; the zero value is empty and
	// ready.
	Placement = memory.Placement
	// PlacementError is a Placement error response.
	PlacementError = memory.PlacementError
	// ResourceProvider is a provider as Placement shows it.
	ResourceProvider = memory.ResourceProvider
	// ResourceInventory is the inventory of one class.
	ResourceInventory = memory.ResourceInventory
	// Consumer is an owner of allocations, such as an instance.
	Consumer = memory.Consumer
	// NewAllocation holds the new allocations of one consumer for Placement.PostAllocations.
	NewAllocation = memory.NewAllocation
)

// NewResourceInventory returns an inventory with Placement's defaults.
func NewResourceInventory() ResourceInventory { return memory.NewResourceInventory() }
