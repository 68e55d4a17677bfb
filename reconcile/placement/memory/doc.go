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
// The handler serves the version document, resource providers, inventories, traits, resource classes, usages,
// allocations, the reshaper, and allocation candidates on a single provider. Providers can be listed by name, UUID,
// tree and resources. Microversions 1.0 to 1.39 are supported. Bodies, statuses, error codes and generations are tested
// against recorded responses of Placement 15. No token is required.
package memory
