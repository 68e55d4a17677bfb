// Package simulatedfleet tests that the printed remedies and the README repair the simulated fleet of "cyborg-standalone serve --demo".
// Unlike the other system tests, it runs in real time.
package simulatedfleet
