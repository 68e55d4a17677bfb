package manage

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/internal/cli"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
)

// changeFlags returns the flags of every command that changes something, followed by a command's own.
func changeFlags(own ...config.Option) []config.Option {
	return slices.Concat(cli.OutputFlags(), []config.Option{
		cli.StringFlag("reason TEXT", "note for the audit log"),
		cli.BoolFlag("dry-run", "run the checks and change nothing"),
	}, own)
}

// change is embedded in the result of every command that changes something.
type change struct {
	Changed bool `json:"changed"` // false in a dry run
	DryRun  bool `json:"dry_run"`
	// Needed is false if there was nothing to change.
	Needed bool `json:"needed"`
}

// changeResult is a struct that embeds [change].
type changeResult interface{ describeUnchanged() string }

// describeUnchanged returns "" after a change.
func (c change) describeUnchanged() string {
	switch {
	case c.DryRun:
		return "dry run: nothing was changed"
	case !c.Changed:
		return "nothing changed"
	}
	return ""
}

func (s *session) newChange(isNeeded bool) change {
	return change{Changed: isNeeded && !s.isDryRun(), DryRun: s.isDryRun(), Needed: isNeeded}
}

func (s *session) isDryRun() bool { return s.Bool("dry-run") }

// withDryRun applies [store.WithDryRun] in a dry run.
func (s *session) withDryRun(ctx context.Context) context.Context {
	if s.isDryRun() {
		return store.WithDryRun(ctx)
	}
	return ctx
}

// chooseTense returns planned in a dry run, and otherwise done.
func (s *session) chooseTense(done, planned string) string {
	if s.isDryRun() {
		return planned
	}
	return done
}

// appendReason adds --reason to the detail of an audit entry.
func (s *session) appendReason(detail string) string {
	reason := strings.TrimSpace(s.String("reason"))
	if detail == "" || reason == "" {
		return detail + reason
	}
	return detail + ": " + reason
}

// writeChange prints the result as JSON. In other formats it prints the lines, and says so if nothing has changed.
func (s *session) writeChange(result changeResult, lines ...string) error {
	if s.Format() == "json" {
		return cli.WriteJSON(s.Stdout, result)
	}
	if note := result.describeUnchanged(); note != "" {
		lines = append(slices.Clone(lines), note)
	}
	for _, line := range lines {
		if _, err := fmt.Fprintln(s.Stdout, cli.Printable(line)); err != nil {
			return err
		}
	}
	return nil
}
