package manage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/internal/cli"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
)

// changeFlags returns the flags of every command that changes something, followed by a command's own.
func changeFlags(own ...config.Option) []config.Option {
	return slices.Concat(cli.OutputFlags(), reasonAndDryRunFlags(), own)
}

func reasonAndDryRunFlags() []config.Option {
	return []config.Option{
		cli.StringFlag("reason TEXT", "note for the audit log"),
		cli.BoolFlag("dry-run", "run the checks and change nothing"),
	}
}

// change is embedded in the result of every command that changes something.
type change struct {
	Changed bool `json:"changed"` // false in a dry run
	DryRun  bool `json:"dry_run"`
	// Needed is false if there was nothing to change.
	Needed bool `json:"needed"`
}

// changeResult is a struct that embeds [change].
type changeResult interface {
	describeUnchanged() string
	isNeeded() bool
}

func (c change) isNeeded() bool { return c.Needed }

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

// requireReason refuses a risky command without --reason.
func (s *session) requireReason(risk string) error {
	if strings.TrimSpace(s.String("reason")) == "" {
		return cli.Usagef("--reason is required, because %s", risk)
	}
	return nil
}

// auditChange records a change that has been made, even if the command was interrupted since. It does nothing in a dry
// run or without the extension tables.
func (s *session) auditChange(ctx context.Context, action, subject, detail string) error {
	if s.isDryRun() {
		return nil
	}
	err := s.store.AppendAudit(context.WithoutCancel(ctx), s.newAuditEntry(action, subject, s.appendReason(detail)))
	if store.IgnoreNoExtensions(err) != nil {
		return fmt.Errorf("made the change, but cannot write the audit log: %w", err)
	}
	return nil
}

// writePartialChange is like writeChange, and returns the failure. It prints nothing if that came before any change.
func (s *session) writePartialChange(failure error, result changeResult, lines ...string) error {
	if failure != nil && !result.isNeeded() {
		return failure
	}
	return errors.Join(failure, s.writeChange(result, lines...))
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
