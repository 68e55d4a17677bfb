// Package conductors tests the conductor on a real broker: its remotable methods, restarts under load, and its
// interoperation with Python's clients, agent and conductor. It also holds the conductor's benchmarks, which use the same
// environment. `make integration`, `make interop` and `make bench` run them.
package conductors
