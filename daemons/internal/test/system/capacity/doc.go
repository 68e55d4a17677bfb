// Package capacity tests that Placement offers exactly the units that a bind accepts, in fixed cases and in seeded runs of random
// events. With -short, it uses fewer seeds.
package capacity
