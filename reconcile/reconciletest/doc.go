// Package reconciletest provides in-memory implementations of the [Store] and [Placement] interfaces of package
// reconcile, with fault injection. They are meant for testing code built on reconcile, and reconcile's own model tests
// use them.
//
// # Placement
//
// [Placement] is an alias of [memory.Placement], which follows the rules of Placement 15 and implements
// [reconcile.Placement]. [memory.New] serves it over HTTP.
//
// # Faults
//
// Both call their Fault function before every write. [Fault] counts writes and fails a chosen one, or simulates a crash
// by failing all later ones too.
package reconciletest
