// Package memory is a Placement service in the process: what a Cyborg that runs
// on its own, without an OpenStack, offers its devices in, and a double for
// tests.
//
// [Placement] is the service; [New] puts it behind the HTTP API of the real one,
// and [Client] makes an HTTP client that calls a handler without a network:
//
//	service := memory.New(nil)
//	client := placement.NewNoAuth("in-process:", memory.Client(service), placement.Config{})
//
// # What it keeps
//
// Providers, inventories, traits, resource classes and allocations by the rules
// of Placement 15 at microversion 1.26: generations, 409 conflicts with their
// codes, reserved up to total, capacity of allocations. Nothing is kept on disk:
// with the process everything is forgotten. Whole classes and name spaces of
// traits count as standard. Its methods are one request each; Tree, Sync,
// Reserve and Drop make it a [reconcile.Placement]. Every write asks
// Placement.Fault first.
//
// # What it answers over HTTP
//
// Version document, resource providers (list by name, uuid, tree and resources; show,
// create, delete), inventories (all and one class), traits (of a provider,
// show, create, delete), resource classes, usages, allocations, reshaper and allocation
// candidates of a single provider, at microversions 1.0 to 1.39 with the
// shapes, statuses, error bodies, codes and generations of Placement 15,
// against whose recorded answers it is tested. Tokens are not asked for.
package memory
