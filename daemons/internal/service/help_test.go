package service

import (
	"context"
	"strings"
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/cli"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
)

// Help must be printed even if other arguments are invalid.
func TestHelpListsCommandsAndFlags(t *testing.T) {
	t.Parallel()
	for _, args := range []string{"-h", "--help", "--config-file /no/such.conf --help", "help"} {
		var out, problems strings.Builder
		code := Main(t.Context(), Invocation{
			Program: "cyborg-test", Args: strings.Fields(args), Stdout: &out, Stderr: &problems,
			Commands: []cli.Command{{Use: "plan", Short: "Make a plan", Run: func(context.Context, *cli.Call) error { return nil }}},
			Options:  []config.Option{{Name: "dir", Flag: "sysfs", Help: "another tree"}},
		}, nil)
		for _, want := range []string{
			"usage: cyborg-test ", "check-config", "sample-config", "plan   ", "-h, --help", "--version", "--sysfs DIR",
			"--config-file PATH", "--config-dir DIR", "--debug, -d, --nodebug", "--log-file, --logfile", "--watch-log-file",
		} {
			if code != 0 || problems.Len() > 0 || !strings.Contains(out.String(), want) {
				t.Errorf("%s: exit code %d, %q is missing: %s%s", args, code, want, &out, &problems)
			}
		}
	}
}

// The output must equal the sample file in the repository.
func TestSampleConfig(t *testing.T) {
	t.Parallel()
	var out, problems strings.Builder
	code := Main(t.Context(), Invocation{Program: "cyborg-test", Args: []string{"sample-config"}, Stdout: &out, Stderr: &problems}, nil)
	if code != 0 || out.String() != readFile(t, "../../cyborg.conf.sample") {
		t.Errorf("exit code %d, %d bytes: %s", code, out.Len(), &problems)
	}
}
