// Package cleanup tests the erase of NVMe drives between guests, and the cleanup of cards by their drivers. It injects failures
// into the control plane, the agent and the drives. With -short, it uses fewer seeds and shorter idle periods.
package cleanup
