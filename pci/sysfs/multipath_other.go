//go:build !linux

package sysfs

// readNextHops returns nothing, because only Linux has the routing tables that it would read.
func readNextHops(string) []nextHop { return nil }
