package recorded

import (
	"fmt"
	"testing"
)

// Play calls run and returns its description of the failure, or "" on success. A panic is reported as a failure.
func Play(run func() string) (problem string) {
	defer func() {
		if p := recover(); p != nil {
			problem = fmt.Sprintf("cannot be played: %v", p)
		}
	}()
	return run()
}

// Guard turns a panic into a failure of the current subtest. Call it with defer.
func Guard(t testing.TB) {
	if p := recover(); p != nil {
		t.Errorf("cannot be played: %v", p)
	}
}
