// Package simhost simulates a host with NVMe drives, for the demo and for tests of drive cleanup. It tracks which
// drives are in use and records every destructive command sent to such a drive.
package simhost
