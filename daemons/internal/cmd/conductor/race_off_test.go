//go:build !race

package conductor_test

const raceEnabled = false
