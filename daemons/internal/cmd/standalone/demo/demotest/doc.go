// Package demotest starts the simulated fleet for the tests of packages demo and simulatedfleet.
package demotest
