package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/daemons/agent/nvmedriver"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/drivers"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/pci/sysfs"
)

// commandNVMe is the sub-command for the drives of nvme_driver on this host. A running agent is left alone.
const commandNVMe = "nvme"

// nvmeUsages are its commands.
func nvmeUsages() []service.Term {
	return []service.Term{
		{Text: "nvme status [-o table|json]", Help: "say where each NVMe drive of this host stands, and why one is given to nobody"},
		{Text: "nvme plan [ADDRESS]", Help: "say how the drives, or one, would be erased and who keeps them from it; nothing is changed"},
		{Text: "nvme verify ADDRESS", Help: "read some hundred places of a drive and say what they hold"},
		{Text: "nvme adopt ADDRESS --serial SERIAL", Help: "let a drive be erased that was never seen and holds data"},
	}
}

func nvmeOptions() []config.Option {
	return []config.Option{
		{Group: commandNVMe, Name: "serial", Flag: "serial", Help: "with nvme adopt: serial number of the drive whose data may go"},
		{Group: commandNVMe, Name: "output", Flag: "output", Short: "o", Default: "table", Choices: []string{"table", "json"}, Help: "with nvme status: the form, table or json"},
	}
}

// nvme runs the sub-command and returns its exit code. ok is false when the command line does not ask for it.
func (d Daemon) nvme(ctx context.Context, v service.Invocation) (code int, ok bool) {
	fail := func(code int, err error) (int, bool) {
		fmt.Fprintf(v.Stderr, "%s: %v\n", Program, err)
		return code, true
	}
	cfg, err := v.Load(ctx, nvmeOptions()...)
	if err != nil {
		return fail(1, err)
	}
	words := cfg.Args()
	if len(words) == 0 || words[0] != commandNVMe {
		return 0, false
	}
	options := drivers.OptionsOf(cfg)
	if !slices.Contains(options.Enabled, nvmedriver.Name) {
		return fail(1, fmt.Errorf("[agent] enabled_drivers does not name %s, which erases NVMe drives", nvmedriver.Name))
	}
	options.Enabled = []string{nvmedriver.Name}
	made, err := drivers.Load(options, d.host(sysfs.New(d.Sysfs), nil))
	if err != nil {
		return fail(1, err)
	}
	t := nvmeTool{drives: made[0].(*nvmedriver.Driver), cfg: cfg, out: v.Stdout, problems: v.Stderr}
	do := t.command(words[1:])
	if do == nil {
		lines := []string{"write one of"}
		for _, u := range nvmeUsages() {
			lines = append(lines, "  "+Program+" "+u.Text+": "+u.Help)
		}
		return fail(2, errors.New(strings.Join(lines, "\n")))
	}
	if err := do(ctx); err != nil {
		return fail(1, err)
	}
	return 0, true
}

// nvmeTool is one run of the sub-command.
type nvmeTool struct {
	drives        *nvmedriver.Driver
	cfg           *config.Config
	out, problems io.Writer
}

// command is what the words ask for, nil for nothing that there is.
func (t nvmeTool) command(words []string) func(context.Context) error {
	serial := t.cfg.String(commandNVMe, "serial")
	switch {
	case len(words) == 1 && words[0] == "status":
		return t.status
	case len(words) > 0 && len(words) < 3 && words[0] == "plan":
		return func(ctx context.Context) error { return t.plan(ctx, words[1:]) }
	case len(words) == 2 && words[0] == "verify":
		return func(ctx context.Context) error {
			found, err := t.drives.Sample(ctx, words[1])
			if err != nil {
				return err
			}
			return t.show(found)
		}
	case len(words) == 2 && words[0] == "adopt" && serial != "":
		return func(ctx context.Context) error { return t.adopt(ctx, words[1], serial) }
	}
	return nil
}

func (t nvmeTool) show(v any) error {
	out := json.NewEncoder(t.out)
	out.SetIndent("", "  ")
	return out.Encode(v)
}

// adopt lets a drive be erased. Without a conductor nobody knows whether a guest has it.
func (t nvmeTool) adopt(ctx context.Context, address, serial string) error {
	if err := t.stored(ctx); err != nil {
		return fmt.Errorf("nothing is adopted, a guest may have the drive: %w", err)
	}
	if err := t.drives.Adopt(ctx, address, serial); err != nil {
		return err
	}
	state := ""
	for _, s := range t.drives.Drives() {
		if s.Address == address && s.State == nvme.Failed {
			state = "; it is in error, so run cyborg-conductor nvme retry " + s.Device + " as well"
		}
	}
	_, err := fmt.Fprintf(t.out, "%s is adopted: the agent takes it with its next pass, within a minute%s\n", address, state)
	return err
}

// stored has a conductor say what is stored of the drives.
func (t nvmeTool) stored(ctx context.Context) error {
	return ask(ctx, t.cfg, func(ctx context.Context, conductor *agent.Remote) error {
		return tellStored(ctx, t.cfg, conductor, t.drives)
	})
}

// status says where the drives stand. Without a conductor it says what this host knows.
func (t nvmeTool) status(ctx context.Context) error {
	unknown := t.stored(ctx)
	if _, err := t.drives.Discover(ctx); err != nil {
		return err
	}
	drives := t.drives.Drives()
	const notKnown = "The states are not known:"
	if t.cfg.String(commandNVMe, "output") == "json" {
		if unknown != nil {
			fmt.Fprintln(t.problems, notKnown, unknown)
		}
		return t.show(drives)
	}
	table := tabwriter.NewWriter(t.out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "ADDRESS\tSERIAL\tMODEL\tSTATE\tDOING\tSINCE\tREASON")
	for _, s := range drives {
		doing := s.Doing
		if s.Doing != "" && s.Progress > 0 {
			doing = fmt.Sprintf("%s %s %.0f %%", s.Doing, s.Method, 100*s.Progress)
		}
		since := ""
		if !s.Since.IsZero() {
			since = s.Since.UTC().Format(time.RFC3339)
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", s.Address, dash(s.Serial), dash(s.Model), dash(string(s.State)), dash(strings.TrimSpace(doing)),
			dash(since), dash(s.Reason))
	}
	if err := table.Flush(); err != nil {
		return err
	}
	if unknown != nil {
		fmt.Fprintln(t.out, notKnown, unknown)
	}
	return nil
}

func dash(text string) string {
	if text == "" {
		return "-"
	}
	return text
}

// plans are what an erase would do with a drive, or why there would be none.
type plans struct {
	Address string `json:"address"`
	*nvme.Explanation
	Refused string `json:"refused,omitempty"`
}

// plan says how drives would be erased.
func (t nvmeTool) plan(ctx context.Context, addresses []string) error {
	if len(addresses) == 0 {
		all, err := t.drives.Addresses()
		if err != nil {
			return err
		}
		for _, a := range all {
			addresses = append(addresses, a.String())
		}
	}
	out := make([]plans, len(addresses))
	for i, address := range addresses {
		out[i].Address = address
		explained, err := t.drives.Explain(ctx, address)
		if _, unselected := errors.AsType[*nvmedriver.NotSelectedError](err); unselected {
			return err
		}
		if err != nil {
			out[i].Refused = err.Error()
			continue
		}
		out[i].Explanation = &explained
	}
	return t.show(out)
}
