// Package driverkit builds examples/gpu-cleanup-agent as an external module and tests it against the real daemons.
package driverkit
