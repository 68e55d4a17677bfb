package manage

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/cli"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/fleet"
	"github.com/go-cyborg/cyborg/daemons/internal/protection"
)

func (t Tool) hostShowCommand() cli.Command {
	return cli.Command{
		Use: "show HOST", Short: "Show a host's devices, Placement inventories, erases and problems",
		Example: Program + " host show compute-1", MinArgs: 1, MaxArgs: 1, Flags: cli.OutputFlags(), Run: t.withStore((*session).showHost),
	}
}

func (s *session) showHost(ctx context.Context) error {
	r := s.newFleetReader(ctx)
	defer s.attachAgents(ctx, r)()
	stop := s.announceWait("Placement and the agent")
	h, err := r.Host(ctx, s.Args[0])
	stop()
	if err != nil {
		return adviseListing(err, Program+" host list")
	}
	defer s.warnOfGaps(h.Missing)
	if s.Format() == "json" {
		return cli.WriteJSON(s.Stdout, h)
	}
	defer s.warnOfNovaCommands(h.Problems)
	return writeHost(s.Stdout, h)
}

// announceWait prints a notice unless stop is called within two seconds.
func (s *session) announceWait(subject string) (stop func()) {
	printed := make(chan struct{})
	timer := time.AfterFunc(2*time.Second, func() {
		fmt.Fprintf(s.Stderr, "waiting for %s...\n", subject)
		close(printed)
	})
	return func() {
		if !timer.Stop() {
			<-printed
		}
	}
}

func writeHost(w io.Writer, h *fleet.HostDetails) error {
	var devices []*fleet.Device
	var reasons []fleet.Problem
	for _, d := range h.Devices {
		devices = append(devices, &d)
		for _, reason := range d.Reasons {
			if !h.HasProblem(d.Address, reason) {
				reasons = append(reasons, fleet.Problem{Host: h.Name, Address: d.Address, Reason: reason})
			}
		}
	}
	if err := cli.WriteTable(w, summarizeHost(h)); err != nil {
		return err
	}
	for _, table := range [][][]string{tabulateDevices(devices, false), tabulateProviders(h.Devices), tabulateDrives(h.Drives)} {
		if len(table) == 1 {
			continue
		}
		fmt.Fprintln(w)
		if err := cli.WriteTable(w, table); err != nil {
			return err
		}
	}
	_, err := fmt.Fprint(w, formatReasons("Unschedulable", reasons), formatReasons("Problems", h.Problems), formatProtectionsOff(h.ProtectionsOff))
	return err
}

func summarizeHost(h *fleet.HostDetails) [][]string {
	agent := "not reached"
	if h.AgentResponds {
		agent = "responds"
	}
	return [][]string{
		{"Host:", h.Name},
		{"Status:", strings.TrimSuffix(h.Status()+": "+h.DrainReason, ": ")},
		{"Last report:", formatAge(h.ReportedAt)},
		{"Agent:", agent},
		{"Units:", fmt.Sprintf("%d free, %d used, %d unschedulable", h.Units.Free, h.Units.Used, h.Units.Unschedulable)},
	}
}

func tabulateProviders(devices []fleet.Device) [][]string {
	rows := [][]string{{"PROVIDER", "CLASS", "TOTAL", "RESERVED", "ALLOCATED", "TRAITS"}}
	for _, d := range devices {
		for _, p := range d.Providers {
			amounts := []string{"?", "?", "?"}
			if v := p.Placement; v != nil {
				amounts = formatNumbers(v.Total, v.Reserved, v.Used)
			}
			rows = append(rows, slices.Concat([]string{p.Name, p.Class}, amounts, []string{strings.Join(p.Traits, ",")}))
		}
	}
	return rows
}

func tabulateDrives(drives []cyborgrpc.DriveStatus) [][]string {
	rows := [][]string{{"DRIVE", "SERIAL", "ACTIVITY", "METHOD", "PROGRESS"}}
	for _, d := range drives {
		var progress string
		if d.Activity != "" {
			progress = fmt.Sprintf("%.1f %%", 100*d.Progress)
		}
		if d.SecondsLeft > 0 {
			progress += fmt.Sprintf(", %s left", time.Duration(d.SecondsLeft)*time.Second)
		}
		rows = append(rows, []string{d.Address, d.Serial, d.Activity, d.Method, progress})
	}
	return rows
}

// formatReasons prints each distinct cause once, with the addresses that it applies to and the problems that it explains.
func formatReasons(title string, problems []fleet.Problem) string {
	if len(problems) == 0 {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, "\n%s:\n", title)
	for _, causes := range groupByReason(fleet.SelectCauses(problems)) {
		fmt.Fprintf(&b, "  %s\n", describeReason(causes))
		effects := slices.DeleteFunc(slices.Clone(problems), func(p fleet.Problem) bool {
			return !slices.ContainsFunc(causes, func(cause fleet.Problem) bool { return cause.Explains(p) })
		})
		isPrinted := map[string]bool{}
		writeNewWays(&b, causes[0], isPrinted)
		for _, group := range groupByReason(effects) {
			fmt.Fprintf(&b, "    effect: %s\n", describeReason(group))
			writeNewWays(&b, group[0], isPrinted)
		}
	}
	return b.String()
}

func groupByReason(problems []fleet.Problem) (groups [][]fleet.Problem) {
	for _, p := range problems {
		i := slices.IndexFunc(groups, func(group []fleet.Problem) bool { return p.IsSameReason(group[0].Reason) })
		if i < 0 {
			i = len(groups)
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], p)
	}
	return groups
}

func describeReason(group []fleet.Problem) string {
	words := []string{string(group[0].Code)}
	for _, p := range group {
		words = append(words, p.Address)
	}
	return cli.Printable(strings.TrimSpace(strings.Join(words, " ")) + ": " + group[0].Detail)
}

// writeNewWays skips the ways that an effect shares with its cause, which are usually all.
func writeNewWays(b *strings.Builder, p fleet.Problem, isPrinted map[string]bool) {
	for _, way := range p.Ways {
		if isPrinted[way.String()] {
			continue
		}
		label := "or:"
		if len(isPrinted) == 0 {
			label = "remedy:"
		}
		isPrinted[way.String()] = true
		for _, line := range way.Lines() {
			fmt.Fprintf(b, "    %7s %s\n", label, cli.Printable(line))
			label = ""
		}
	}
}

func formatProtectionsOff(all []protection.Advice) string {
	if len(all) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("\nProtections that are off:\n")
	for _, advice := range all {
		fmt.Fprintf(&b, "  %s\n", cli.Printable(string(advice.Code)+": "+advice.Cause))
		fmt.Fprintf(&b, "    consequence: %s\n    remedy: %s\n", advice.Consequence, advice.Remedy)
	}
	return b.String()
}
