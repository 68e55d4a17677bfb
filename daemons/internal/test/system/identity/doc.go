// Package identity tests that devices and hosts keep their identity when buses are renumbered, cards are swapped, or a host name
// changes or is used by two machines.
package identity
