package manage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/cli"
	"github.com/go-cyborg/cyborg/daemons/internal/fleet/audit"
)

// exitFindings distinguishes findings from a failure (1) and from a wrong command line (2).
const exitFindings = 3

func (t Tool) auditCommand() cli.Command {
	settle := cli.StringFlag("settle DURATION", "report only differences that last this long; 0 also reports work in flight")
	settle.Default = "90s" // longer than the periods of reports and sweeps
	return cli.Command{
		Use: "audit", Short: "Check that the database, Placement and Nova agree",
		Long: "Prints a remedy for each finding and changes nothing. The exit code is 3 with findings, " +
			"1 if there are none but Placement or Nova did not answer, and 0 otherwise.",
		Example: Program + " audit --json",
		Flags: append(cli.OutputFlags(), settle, cli.BoolFlag("skip-nova", "compare only the database and Placement"),
			cli.BoolFlag("ask-hosts", "also compare the guests' libvirt definitions, through the agents")),
		Run: t.withPlacement((*session).runAudit),
	}
}

func (s *session) runAudit(ctx context.Context) error {
	settle, err := s.parseDurationFlag("settle")
	if err != nil {
		return err
	}
	cfg := s.newAuditConfig(settle)
	if s.Bool("skip-nova") {
		cfg.Nova = nil
	} else if s.cloud.NovaErr != nil {
		return s.cloud.NovaErr
	}
	if s.Bool("ask-hosts") {
		link := s.newAgentLink(ctx)
		defer link.close()
		cfg.AskHost = link.askHost
	}
	report, err := audit.Run(ctx, cfg)
	if err != nil {
		return err
	}
	if s.Format() != "json" {
		writeAuditReport(s.Stdout, report)
	} else if err := cli.WriteJSON(s.Stdout, report); err != nil {
		return err
	}
	switch {
	case len(report.Findings) > 0:
		return cli.Exit(exitFindings)
	case len(report.Missing) > 0:
		return errors.New("the audit is incomplete; repeat it when all services answer")
	}
	return nil
}

func (s *session) newAuditConfig(settle time.Duration) audit.Config {
	cfg := audit.Config{
		Store: s.store, Placement: s.cloud.Placement, Nova: s.plane.Cloud.Nova, Settle: settle, BindTimeout: s.cfg.Seconds("DEFAULT", "bind_timeout"),
		ReportPeriod: s.cfg.Seconds("conductor", "agent_report_period"),
		OrphanAge:    2 * s.cfg.Seconds("conductor", "sweep_interval"),
		Progress:     s.newProgressCounter("read %d of %d hosts"),
		Waiting: func(differences int) {
			fmt.Fprintf(s.Stderr, "differences: %d; watching them for up to %s to rule out work in flight\n", differences, settle)
		},
	}
	return cfg
}

func writeAuditReport(w io.Writer, report audit.Report) {
	writeFindings(w, "finding", report.Findings)
	writeFindings(w, "note", report.Notes)
	for _, check := range report.Skipped {
		fmt.Fprintln(w, "skipped:", cli.Printable(check))
	}
	for _, failure := range report.Missing {
		fmt.Fprintln(w, "incomplete:", cli.Printable(failure))
	}
	fmt.Fprintf(w, "hosts: %d, findings: %d, notes: %d\n", report.Hosts, len(report.Findings), len(report.Notes))
}

func writeFindings(w io.Writer, label string, findings []audit.Finding) {
	for _, f := range findings {
		fmt.Fprintf(w, "%s %s on %s: %s\n  %s\n  %s\n", label, f.Class, cli.Printable(f.Host), cli.Printable(f.Subject), cli.Printable(f.Detail), f.Remedy)
		for _, command := range f.Commands {
			fmt.Fprintln(w, "    "+cli.Printable(command))
		}
		fmt.Fprintln(w)
	}
}
