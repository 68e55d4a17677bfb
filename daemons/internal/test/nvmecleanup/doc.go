// Package nvmecleanup tests the cleanup of NVMe drives between guests. It runs the real conductor, store, agent and
// driver over simulated drives, and injects failures into each.
package nvmecleanup
