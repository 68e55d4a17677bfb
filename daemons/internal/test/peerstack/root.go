package peerstack

import (
	"os"
	"strings"
	"testing"
)

// Current is the suite of Debian whose peers are Cyborg 17.0.0 and oslo.versionedobjects 3.12.
const Current = "forky"

// Generations are the roots of the Python peers by suite of Debian. Without any the test is skipped.
func Generations(t *testing.T) map[string]string {
	t.Helper()
	found := map[string]string{}
	for pair := range strings.FieldsSeq(os.Getenv("CYBORG_PEERS")) {
		suite, dir, _ := strings.Cut(pair, "=")
		found[suite] = dir
	}
	if len(found) == 0 {
		t.Skip("CYBORG_PEERS is not set: no Python peers to test with")
	}
	return found
}

// Root is the root of Cyborg 17.0.0. Without it the test is skipped.
func Root(t *testing.T) string {
	t.Helper()
	dir, ok := Generations(t)[Current]
	if !ok {
		t.Skip("CYBORG_PEERS has no " + Current)
	}
	return dir
}
