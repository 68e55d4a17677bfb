package cleanupcmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSampleScriptSucceedsOnlyIfEveryFunctionIsResetAndAnswers(t *testing.T) {
	t.Parallel()
	script, err := filepath.Abs("../../../cleanup/reset-pci")
	must(t, err)
	const rest = "\x00\x00\x10\x00\xa1\x00\x02\x03" // command, status, revision and class
	const healthy = "\xde\x10\xb5\x20" + rest
	sysfs := t.TempDir()
	devices := filepath.Join(sysfs, "bus/pci/devices")
	for name, config := range map[string]string{
		"card": healthy, "vf": "\xff\xff\xff\xff" + rest, "no-method": healthy, "refusing": healthy,
		"dead": strings.Repeat("\xff", 64), "starting": "\x01\x00\xff\xff" + rest, "unreadable": "",
	} {
		must(t, os.MkdirAll(filepath.Join(devices, name), 0o700))
		must(t, os.WriteFile(filepath.Join(devices, name, "config"), []byte(config), 0o600))
		must(t, os.WriteFile(filepath.Join(devices, name, "reset"), nil, 0o600))
	}
	must(t, os.Remove(filepath.Join(devices, "no-method/reset")))
	must(t, os.Remove(filepath.Join(devices, "refusing/reset")))
	must(t, os.Mkdir(filepath.Join(devices, "refusing/reset"), 0o700))
	reset := func(names string) (string, error) {
		return Run(t.Context(), append([]string{"/usr/bin/env", "SYSFS=" + sysfs, "sh", script}, strings.Fields(names)...))
	}

	_, err = reset("card vf")
	must(t, err)
	for _, name := range []string{"card", "vf"} {
		if got, _ := os.ReadFile(filepath.Join(devices, name, "reset")); string(got) != "1\n" {
			t.Errorf("the reset file of %s has %q, want 1", name, got)
		}
	}
	for names, want := range map[string]string{
		"": "usage", "card absent": "no such", "no-method card": "no reset method", "refusing card": "reset failed",
		"dead card": "does not answer", "starting": "does not answer", "unreadable": "does not answer",
	} {
		output, err := reset(names)
		if err == nil {
			t.Errorf("%q: the script succeeded, want a failure", names)
		}
		if !strings.Contains(output, want) {
			t.Errorf("%q: got the output %q, want %q", names, output, want)
		}
	}
}
