package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/go-cyborg/cyborg/daemons/internal/cmd/agent/explain"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
)

// commandExplain is the sub-command that says of every PCI function of the host what becomes of it and why. It changes
// nothing.
const commandExplain = "explain"

func explainOptions() []config.Option {
	return []config.Option{
		{Group: commandExplain, Name: "sysfs", Flag: "sysfs", Help: "with explain: read this copy of a host's /sys, and ask no service"},
		{
			Group: commandExplain, Name: "output", Flag: "output", Short: "o", Default: "table", Choices: []string{"table", "json", "html"},
			Help: "with explain: the form, one of table, json, html (a page with a picture of the host)",
		},
	}
}

// explain runs the sub-command; the exit code is 1 when a start would fail. ok is false when the command line does not
// ask for it.
func (d Daemon) explain(ctx context.Context, v service.Invocation) (code int, ok bool) {
	fail := func(err error) (int, bool) {
		fmt.Fprintf(v.Stderr, "%s: %v\n", Program, err)
		return 1, true
	}
	cfg, err := v.Load(ctx, explainOptions()...)
	if err != nil {
		return fail(err)
	}
	switch words := cfg.Args(); {
	case !slices.Contains(words, commandExplain):
		return 0, false
	case len(words) > 1:
		return fail(errors.New("write explain [--sysfs DIR] [-o table|json|html], and no other word"))
	}
	host, err := d.view(ctx, cfg)
	if err != nil {
		return fail(err)
	}
	write := map[string]func(io.Writer, *explain.Host) error{"table": explain.Table, "json": explain.JSON, "html": explain.Page}
	if err := write[cfg.String(commandExplain, "output")](v.Stdout, host); err != nil {
		return fail(err)
	}
	if len(host.Problems) > 0 {
		return 1, true
	}
	return 0, true
}
