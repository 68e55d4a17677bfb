// Package sysfstest builds sysfs-like trees from text for tests. It forwards to package [recorded].
//
// Deprecated: Use package [recorded], which has the same API.
package sysfstest
