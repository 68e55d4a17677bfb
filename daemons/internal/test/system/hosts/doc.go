// Package hosts tests the check-ins of quiet hosts and the detection of stale hosts.
package hosts
