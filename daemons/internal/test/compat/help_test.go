package compat_test

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestEveryCommandHasHelpWithAnExample walks each program's command tree through shell completion.
func TestEveryCommandHasHelpWithAnExample(t *testing.T) {
	if *apidiff == "" {
		t.Skip("builds all programs; make compat runs it")
	}
	binaries, _ := filepath.Glob(filepath.Join(programs(t), "cyborg-*"))
	commands := 0
	var walk func(binary string, path []string)
	walk = func(binary string, path []string) {
		run := func(args ...[]string) string {
			out, err := exec.CommandContext(t.Context(), binary, slices.Concat(args...)...).Output()
			if err != nil {
				t.Fatalf("%s %v: %v", binary, args, err)
			}
			return string(out)
		}
		commands++
		help := run(path, []string{"--help"})
		if !strings.Contains(help, "Example:\n  "+filepath.Base(binary)) {
			t.Errorf("%s %v has no example:\n%s", binary, path, help)
		}
		if strings.Contains(help, "\n\nList ") && !strings.Contains(help, "same as -o json") {
			t.Errorf("%s %v is a listing without JSON output", binary, path)
		}
		for line := range strings.Lines(run([]string{"__complete"}, path, []string{""})) {
			if name, _, ok := strings.Cut(line, "\t"); ok && name != "help" && name != "completion" {
				walk(binary, append(slices.Clone(path), name))
			}
		}
	}
	for _, binary := range binaries {
		walk(binary, nil)
	}
	if commands < 50 {
		t.Errorf("found only %d commands", commands)
	}
}
