// Package hoststate records the reports of compute hosts, detects stale hosts, and reserves the devices of stale and
// drained hosts in Placement.
//
// The database is the authority. The store marks the devices of such hosts as suspended, and every writer of a
// Placement inventory reserves a suspended device completely.
package hoststate
