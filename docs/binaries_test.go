package docs_test

import (
	"os/exec"
	"strings"
	"testing"
)

// TestDaemonsLinkNoTestPackage checks that no test double ends up in a product binary.
func TestDaemonsLinkNoTestPackage(t *testing.T) {
	t.Parallel()
	mains := 0
	for name := range listPackages(t) {
		if !strings.HasPrefix(name, "daemons/cyborg-") {
			continue
		}
		mains++
		cmd := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", "{{.Standard}} {{.Name}} {{.ImportPath}}", "./"+name)
		cmd.Dir = ".."
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("go list -deps %s: %v", name, err)
		}
		for line := range strings.Lines(string(out)) {
			dep := strings.Fields(line)
			if problem := testOnlyReason(dep[0] == "true", dep[1], dep[2]); problem != "" {
				t.Errorf("%s links %s, %s", name, dep[2], problem)
			}
		}
	}
	if mains < 5 {
		t.Errorf("only %d daemons were found", mains)
	}
}

// testOnlyReason explains why a package is test-only, or returns "" if it is not.
func testOnlyReason(standard bool, name, path string) string {
	switch {
	case path == "testing" || strings.HasPrefix(path, "testing/"):
		return "which only tests may import"
	case !standard && strings.HasSuffix(name, "test"):
		return "which has the name of a test package"
	}
	return ""
}
