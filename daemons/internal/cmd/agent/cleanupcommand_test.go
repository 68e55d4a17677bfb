package agent_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCheckConfigReportsAMissingOrUnsafeCleanupProgram(t *testing.T) {
	t.Parallel()
	program := filepath.Join(t.TempDir(), "scrub")
	check := func(wantCode int, wantText string) {
		t.Helper()
		code, _, stderr := run(t, pciDriver+`device_spec = {"vendor_id": "10de", "cleanup_command": ["`+program+`"]}`+"\n", "check-config")
		if code != wantCode || !strings.Contains(stderr, wantText) {
			t.Errorf("exit code %d, want %d and %q: %s", code, wantCode, wantText, stderr)
		}
	}
	check(1, program+" does not exist")
	if err := os.WriteFile(program, nil, 0o700); err != nil {
		t.Fatal(err)
	}
	check(0, "")
	if err := os.Chmod(program, 0o777); err != nil {
		t.Fatal(err)
	}
	check(1, "other users can modify the program")
}
