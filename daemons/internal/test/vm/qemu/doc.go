// Package qemu runs an emulated compute host for make vm and make chain, and controls it through the guest program.
// A method that takes a test ends that test on any error.
package qemu
