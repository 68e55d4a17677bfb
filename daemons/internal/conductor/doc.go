// Package conductor implements the service that owns Cyborg's stored state. It applies the reports of agents, runs the
// life cycle of accelerator requests (ARQs), and serves remotable object methods.
//
// The package makes few decisions. Package reconcile decides how a report changes the inventory, and package arq
// decides the transitions of an ARQ. This package converts RPC arguments, calls those packages and the store, and
// notifies Nova.
//
// Some binds need a host operation, such as programming an FPGA. The operation holds a lease on the attach handle until
// its outcome is known, even if the bind times out, the ARQ is deleted or the conductor stops.
//
// [Manager.Endpoint] registers the methods of RPC versions 1.0 and 1.1; no other method of [Manager] is callable
// remotely. A Manager is safe for concurrent use.
package conductor
