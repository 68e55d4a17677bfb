package pyjson_test

import (
	"strings"
	"testing"

	"github.com/go-cyborg/cyborg/ovo/pyjson"
)

// TestAppendStringCopiesNothing checks that the []byte conversion in AppendString does not allocate. The compiler
// elides it only while the bytes are not retained or modified.
func TestAppendStringCopiesNothing(t *testing.T) {
	s, buf := strings.Repeat("long text \"quoted\" ", 100), make([]byte, 0, 4096)
	allocs := testing.AllocsPerRun(10, func() {
		if _, err := pyjson.AppendString(buf, s); err != nil {
			t.Fatal(err)
		}
	})
	if allocs != 0 {
		t.Errorf("%v allocations", allocs)
	}
}
