package manage

import (
	"context"
	"fmt"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/internal/cli"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
)

func (t Tool) nvmeAllowEraseCommand() cli.Command {
	return cli.Command{
		Use: "allow-erase DEVICE --reason TEXT", Short: "Erase a drive that is waiting for its last instance",
		Long:    "Warning: this destroys the data of an instance that may still exist. The command is audited.",
		Example: Program + " nvme allow-erase " + exampleUUID + ` --reason "the owner gave up the data"`,
		Flags:   []config.Option{cli.StringFlag("reason", "justification for the audit log (required)")},
		MinArgs: 1, MaxArgs: 1, Run: t.withStore((*session).allowErase),
	}
}

func (s *session) allowErase(ctx context.Context) error {
	detail := strings.TrimSpace(s.String("reason"))
	if detail == "" {
		return cli.Usagef("--reason is required, because the erase destroys the data of an instance that may still exist")
	}
	d, host, err := s.loadDrive(ctx, s.Args[0])
	if err != nil {
		return err
	}
	candidate, err := s.store.EraseCandidate(ctx, d.UUID)
	if err != nil {
		return fmt.Errorf("%w; only a drive in state pending_cleaning can wait, see %s nvme list", err, Program)
	}
	owners, err := s.store.DataOwners(ctx, d.UUID)
	if err != nil {
		return err
	}
	for _, holder := range candidate.Holders {
		owners = append(owners, cyborg.DataOwner{Instance: holder.InstanceUUID})
	}
	for _, o := range owners {
		if note := " (data of instance " + o.Instance + ")"; o.Instance != "" && !strings.Contains(detail, note) {
			detail += note
		}
	}
	if err := s.store.AllowErase(ctx, d.UUID, s.newAuditEntry("nvme allow-erase", d.UUID, detail)); err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "the erase of device %s on %s is allowed; if it keeps waiting, see %s nvme list or, for an NVMe drive, "+
		"cyborg-agent nvme status on that host\n", d.UUID, cli.Printable(host), Program)
	s.warnUnlessConsentPasses(ctx, "if the drive keeps waiting, run cyborg-agent nvme adopt on its host")
	return nil
}

// warnUnlessConsentPasses prints the advice if the database cannot hold an operator's consent for the agent.
func (s *session) warnUnlessConsentPasses(ctx context.Context, advice string) {
	if passes, err := s.store.CanPassConsent(ctx); err == nil && !passes {
		fmt.Fprintf(s.Stderr, "this decision does not reach the agent until cyborg-dbsync upgrade has run; %s\n", advice)
	}
}
