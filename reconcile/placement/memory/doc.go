// Package memory is an in-process Placement service, for standalone deployments and for tests.
//
// [Placement] is the service; [New] puts it behind the HTTP API of the real one,
// and [Client] makes an HTTP client that calls a handler without a network:
//
//	service := memory.New(nil)
//	client := placement.NewNoAuth("in-process:", memory.Client(service), placement.Config{})
//
// # State
//
// The service holds providers, inventories, traits, resource classes and allocations in memory only. It follows
// Placement 15 at microversion 1.26 for generations, conflict codes, reservations and capacity. Any trait in a standard
// namespace is accepted. Each method corresponds to one request, except Tree, Sync, Reserve and Drop, which implement
// [reconcile.Placement]. Every write calls Placement.Fault first.
//
// # HTTP API
//
// Version document, resource providers (list by name, uuid, tree and resources; show,
// create, delete), inventories (all and one class), traits (of a provider,
// show, create, delete), resource classes, usages, allocations, reshaper and allocation
// candidates of a single provider, at microversions 1.0 to 1.39 with the
// shapes, statuses, error bodies, codes and generations of Placement 15,
// against whose recorded answers it is tested. Tokens are not asked for.
package memory
