// Package nvmecleanup is the way of an NVMe drive from one guest to the next, played by tests: conductor, store, agent and its
// driver as they are in a deployment, over simulated drives that keep what a guest wrote. Everything that can fail does.
package nvmecleanup
