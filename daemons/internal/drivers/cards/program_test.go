package cards

import (
	"strings"
	"testing"
)

// TestToolWithBackgroundChildSucceeds checks that a child process that outlives the tool does not cause an error.
func TestToolWithBackgroundChildSucceeds(t *testing.T) {
	t.Parallel()
	out, err := runTool(t.Context(), []string{"sh", "-c", "sleep 8 & echo loaded"})
	if err != nil || !strings.Contains(string(out), "loaded") {
		t.Errorf("%q, %v", out, err)
	}
}
