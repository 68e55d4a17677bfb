// Package driverkit tests the real daemons, as processes, beside programs that are built elsewhere:
// examples/gpu-cleanup-agent as an external module, and the previous release from git history. It also runs the agent
// with the container mounts that the files in packaging/ declare.
package driverkit
