// Command reconcile measures inventory reconciliation without any running service. It times Diff and the managed-mode
// check separately. It also times Run, which reads the stored inventory and then calls Diff and Apply. Run uses the
// in-memory store and Placement from reconcile/reconciletest.
//
// Usage:
//
//	reconcile [-rounds 5] [-largest 100000]
//
// Devices have one deployable with one attach handle and four attributes. Every figure is the median of the rounds.
// bench/store and the side-by-side test in daemons/internal/cmd/conductor measure real databases and a real Placement.
// Output is a section of docs/benchmarks.md.
package main
