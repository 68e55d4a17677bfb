// Command reconcile runs the benchmarks of package reconcile and prints a section of docs/benchmarks.md. It needs no
// running service.
//
// Usage:
//
//	reconcile CURRENT BASELINE COMMIT
//
// CURRENT and BASELINE are test binaries with the same benchmarks, built from this tree and from an older COMMIT.
// bench/reconcile/report builds both.
package main
