// Package admission bounds the memory and work that the REST API has in flight.
//
// One [Budget], counted in bytes, covers requests and connections. A request holds a [Ticket], and is refused if its
// owner's share is used up. Connections without a request in progress use the rest of the budget; beyond that, the
// [Listener] closes the oldest ones. Costs are estimates that are charged before the memory is allocated, where possible.
package admission
