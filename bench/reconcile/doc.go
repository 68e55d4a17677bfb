// Command reconcile runs the benchmarks of package reconcile and prints a section of docs/benchmarks.md. It needs no
// running service.
//
// Usage:
//
//	reconcile BINARY
//
// BINARY is the test binary of that package, which bench/reconcile/report builds.
package main
