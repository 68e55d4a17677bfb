// Package reconcile brings a host's stored inventory and its Placement providers in line with the report of its agent.
// A pure function computes a plan, and a [Runner] applies it through two small interfaces. The package does not need a
// running Cyborg.
//
//	runner := &reconcile.Runner{Store: db, Placement: placement.New(client, placement.Config{})}
//	result, err := runner.Run(ctx, host, reported)
//
// [FromPCI] builds a report from a selection of package pci. Programs that keep their own inventory and have no
// Placement use [DiffInventory]; its example shows both.
//
// # Terms
//
// An [Inventory] describes one host: each [Device] with its [ControlPath], its
// [Deployable] resources, their [Attribute] pairs (resource class and traits
// among them) and their attach handles ([Handle]). A reported device is a stored
// one without ids. A handle is held when it is in use or any accelerator request
// refers to it.
//
// [Diff] compares the stored devices, the reported devices and the provider [Tree]. The resulting [Plan] has a
// [DevicePlan] for each device that needs changes, and a [Problem] for each change it refuses. [Runner.Apply] executes
// the plan.
//
// # Publishing and withdrawing
//
// A deployable is published when its Offer field (the rp_uuid column) is set. Otherwise it is withdrawn and cannot be
// bound. A writer withdraws and claims the row, using updated_at as the claim, then writes Placement, and publishes the
// row last. A crash therefore leaves a withdrawn deployable that the next report completes, without a journal or a host
// lock. Two concurrent runs for a host, on one conductor or two, end in the result of one of them.
//
// # Preserved state
//
// A report never changes device_state, in_use, status, IDs or UUIDs. JSON columns are matched exactly, then by meaning,
// and keep their stored bytes. A held device, deployable or handle that is no longer reported is retained: withdrawn,
// fully reserved, and removed once it is free. A disabled device is retained until it is enabled or its host is removed
// ([Runner.Forget]), and every report verifies its reservation. Manual reservations in Placement are preserved.
// [DesiredReserved] determines every inventory write. The failure of one device is a [Problem] and does not fail the
// report.
//
// A held device whose address shows another vendor, product or type keeps its
// stored identity and is withheld; a free one is replaced.
//
// # Shared PCI functions
//
// A PCI function is published only once, either as a whole or as the parent of mediated devices. Other devices that
// report it wait, and a problem names the owner. If the store is a [Renamer], a host keeps its devices when its
// resource provider is renamed.
//
// # Managed mode
//
// [Managed] compares the metadata of stored PCI handles with what an agent
// discovered, before it reports (specification "Support VFIO variant driver
// managed mode"); [ApplyManaged] makes the updates it plans. Nothing else
// changes managed, stateful and numa_node of a stored handle: a report may be
// older than the last update.
//
// # Testing
//
// The tests run thousands of random scenarios with a crash or a failure at every write, and with two runs interleaved
// request by request. Mutation tests break each ordering rule to verify that the model detects it. RECONCILE_WORLDS
// sets the number of scenarios; package reconciletest provides the Store and Placement. A deployable name used by two
// devices is refused within one report, but is not detected across two concurrent reports.
//
// Everything is safe for concurrent use; a Runner starts goroutines during Apply
// only and has ended them when it returns. Identities, provider names and uuids
// are those of Cyborg 17.0.0.
package reconcile
