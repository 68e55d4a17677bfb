package conductor_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	agentcmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/agent"
	conductorcmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/conductor"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
	"github.com/go-cyborg/cyborg/daemons/internal/test/peerstack"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
	"github.com/go-cyborg/cyborg/pci/sysfs/recorded"
)

// credentials is a complete set of login options. SERVER is replaced by a server that never responds.
const credentials = "auth_type = password\nauth_url = http://SERVER/v3\nusername = u\npassword = p\nuser_domain_name = Default\n"

// noDevices is a valid device_spec that selects nothing.
const noDevices = "[pci]\ndevice_spec = []\n"

// mistakes lists faulty configuration fragments per program, each with a substring of the expected message.
var mistakes = map[string][]struct{ name, text, says string }{
	agentcmd.Program: {
		{"placement incomplete", noDevices + "[placement]\nauth_type = password\nauth_url = keystone:5000/v3\n", "[placement] auth_url: not a URL"},
		{"placement CA file missing", noDevices + "[placement]\ncafile = /no/ca.pem\n" + credentials, "[placement] cafile: open /no/ca.pem"},
		{"a key twice in a rule", "[pci]\ndevice_spec = {\"vendor_id\": \"10de\", \"vendor_id\": \"8086\"}\n", "/vendor_id is given more than once"},
		{"invalid JSON", "[pci]\ndevice_spec = {'vendor_id': '10de'}\n", "[pci] device_spec, value 1"},
		{"former name of rules", "[pci]\npassthrough_whitelist = []\n", "passthrough_whitelist"},
		{"rules under a wrong name", "[pci]\ndevice_specs = []\n", "did you mean device_spec?"},
		{"workaround", noDevices + "[workarounds]\nallow_unsafe_devices = true\n", "allow_unsafe_devices is deprecated"},
		{"unverified broker", noDevices + "[oslo_messaging_rabbit]\nssl = true\n", "TLS to the broker without ssl_ca_file"},
		{"level", "[DEFAULT]\ndefault_log_levels = amqp=LOUD\n", "amqp=LOUD"},
		{"duplicate option", noDevices + "[DEFAULT]\nhost = a\nhost = b\n", "is ignored, the one at"},
		{"rotation without a file", noDevices + "[DEFAULT]\nlog_rotation_type = size\n", "log_rotation_type has no effect"},
		{"driver of the Python agent", "[agent]\nenabled_drivers = nvmf_spdk_driver\n", `no driver "nvmf_spdk_driver"`},
	},
	conductorcmd.Program: {
		{"option of PyMySQL alone", "[database]\nconnection = mysql://u:p@SERVER/c?client_flag=2\n", "no effect here option=client_flag"},
		{"options of no engine", "[database]\nconnection = mysql://u:p@SERVER/c?b=1&c=1&a=1\n", "a, b, c: not an option"},
		{"database CA file missing", "[database]\nconnection = postgresql://SERVER/c?sslmode=verify-full&sslrootcert=/no/ca.pem\n", "sslrootcert: open /no/ca.pem"},
		{"file in no directory", "[database]\nconnection = sqlite:////no/such/c.sqlite\n", "/no/such: no such file"},
		{"placement incomplete", "[placement]\nauth_type = password\n", "[placement] auth_url: required"},
		{"no nova", "[placement]\n" + credentials, "[nova] is missing"},
		{"development mode", "", "Placement is in the memory of this process"},
	},
}

// Each message must appear exactly once, in the same words.
func TestCheckConfigReloadAndStartReportTheSameProblems(t *testing.T) {
	t.Parallel()

	server, _ := quietBroker(t)
	for program, table := range mistakes {
		t.Run(program, func(t *testing.T) {
			t.Parallel()

			dir := t.TempDir() // also the root of the PCI tree
			tree, err := recorded.ParseDevices("0000:02:00.0  8086  1533  020000  igb  -1\n")
			if err == nil {
				err = tree.Expand(dir)
			}
			if err != nil {
				t.Fatal(err)
			}

			file := filepath.Join(dir, "cyborg.conf")
			write := func(text string) {
				t.Helper()
				text = "[DEFAULT]\nstate_path = " + dir + "\ntransport_url = rabbit://u:p@SERVER/\n[agent]\nenabled_drivers = pci_driver\n" + text
				if err := os.WriteFile(file, []byte(strings.ReplaceAll(text, "SERVER", server)), 0o600); err != nil {
					t.Fatal(err)
				}
			}

			write("")

			reload := startReloader(t, program, dir, file)
			for _, m := range table {
				write(m.text)

				var out, problems strings.Builder
				code := mainOf(program, dir)(t.Context(), service.Invocation{
					Args:   []string{"--config-file", file, "check-config"},
					Stdout: &out,
					Stderr: &problems,
				})

				said := parseProblems(problems.String())
				if !strings.Contains(strings.Join(said, "\n"), m.says) {
					t.Errorf("%s: check-config does not say %q:\n%s", m.name, m.says, &problems)
				}

				reloaded := reload()
				if strings.Contains(reloaded, "nothing was changed") != (code == 1) {
					t.Errorf("%s: check-config ends with %d, and a reload says:\n%s", m.name, code, reloaded)
				}

				checkLoggedOnce(t, m.name+": a reload", said, reloaded)
				checkLoggedOnce(t, m.name+": a start", said, captureStartupLog(t, mainOf(program, dir), file, said, code == 1))
			}
		})
	}
}

// parseProblems returns the errors that check-config printed, or its warnings if there were no errors.
func parseProblems(problems string) []string {
	words := map[string][]string{}
	for line := range strings.Lines(unquoted(problems)) {
		weight, text, _ := strings.Cut(strings.TrimSpace(line), ": ")
		words[weight] = append(words[weight], text)
	}

	if refused := words["error"]; len(refused) > 0 {
		return refused
	}

	return words["warning"]
}

// unquoted undoes the log's escaping of error texts.
func unquoted(log string) string {
	return strings.NewReplacer(`\\`, `\`, `\"`, `"`, `\n`, "\n").Replace(log)
}

func checkLoggedOnce(t *testing.T, who string, said []string, log string) {
	t.Helper()
	for _, text := range said {
		if n := strings.Count(log, text); n != 1 {
			t.Errorf("%s logged %d copies of %q, want 1:\n%s", who, n, text, log)
		}
	}
}

// startReloader starts a daemon process. The returned function sends it HUP and returns the new log output.
func startReloader(t *testing.T, program, dir, file string) func() string {
	t.Helper()

	socket := filepath.Join(dir, "s")
	log := &testutil.Buffer{}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "--config-file", file)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), daemonEnv+"="+program, sysfsEnv+"="+dir, "OS_OPERATIONS__LISTEN=unix:"+socket), log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })

	testutil.Eventually(t, 20*time.Second, program, func() bool { _, err := os.Stat(socket); return err == nil })
	return func() string {
		before := len(log.String())
		if err := cmd.Process.Signal(syscall.SIGHUP); err != nil {
			t.Fatalf("cannot send SIGHUP: %v\n%s", err, log)
		}

		var said string
		testutil.Eventually(t, 20*time.Second, "a reload", func() bool {
			said = log.String()[before:]
			return strings.Contains(said, "nothing was changed") || strings.Contains(said, "configuration reloaded")
		})

		return unquoted(said)
	}
}

// captureStartupLog runs a daemon until it fails or has logged all expected messages, and returns its log.
func captureStartupLog(t *testing.T, main func(context.Context, service.Invocation) int, file string, said []string, refused bool) string {
	t.Helper()

	log, stop := peerstack.StartDaemon(t, main, file)
	missing := func(text string) bool { return !strings.Contains(unquoted(log.String()), text) }
	limit := time.Now().Add(10 * time.Second)
	for !refused && slices.ContainsFunc(said, missing) && time.Now().Before(limit) {
		time.Sleep(20 * time.Millisecond)
	}

	if code := stop(); (code == 1) != refused {
		t.Errorf("the start ends with %d:\n%s", code, log)
	}

	return unquoted(strings.Join(slices.DeleteFunc(strings.SplitAfter(log.String(), "\n"), func(line string) bool {
		return strings.Contains(line, " DEBUG ")
	}), ""))
}
