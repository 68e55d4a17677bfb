package conductor

import (
	"context"
	"errors"
	"fmt"
	"text/tabwriter"
	"time"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
)

// stepView is a step on a host as the sub-command steps shows it.
type stepView struct {
	Host    string    `json:"host"`
	Device  string    `json:"device"`
	Handle  string    `json:"handle"`
	Kind    arq.Step  `json:"kind"`
	Request string    `json:"request"` // "" for none
	State   string    `json:"state"`   // running or unknown
	Since   time.Time `json:"since"`
}

// steps lists what has an attach handle to itself.
func (t *tool) steps(ctx context.Context) error {
	found, err := t.store.Steps(ctx)
	if err != nil {
		return err
	}
	views := make([]stepView, len(found))
	for i, s := range found {
		views[i] = stepView{Host: s.Host, Device: s.Device, Handle: s.Handle.UUID, Kind: s.Kind, Request: s.Request, State: "running", Since: s.Since}
		if !s.Running {
			views[i].State = "unknown"
		}
	}
	if t.cfg.Bool("plan", "json") {
		return t.writeJSON(views)
	}
	table := tabwriter.NewWriter(t.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "HOST\tDEVICE\tHANDLE\tSTEP\tREQUEST\tSTATE\tSINCE\n")
	for _, v := range views {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n",
			orDash(v.Host), orDash(v.Device), line(v.Handle), line(string(v.Kind)), orDash(v.Request), v.State, v.Since.Format(time.RFC3339))
	}
	return table.Flush()
}

func orDash(text string) string {
	if text == "" {
		return "-"
	}
	return line(text)
}

// releaseStep takes an attach handle from its step.
func (t *tool) releaseStep(ctx context.Context, handle string) error {
	kind, err := t.store.ReleaseStep(ctx, handle, t.cfg.Bool("plan", "force"))
	if _, running := errors.AsType[*store.StepRunningError](err); running {
		return fmt.Errorf("%w: wait for it; %s", err, forceHelp)
	}
	if _, none := errors.AsType[*arq.NotFoundError](err); none {
		return fmt.Errorf("no step has attach handle %s; cyborg-conductor steps lists those that there are", line(handle))
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(t.Stdout, "attach handle %s is released from its %s step\n", line(handle), line(string(kind)))
	if kind == arq.StepClean {
		fmt.Fprintln(t.Stdout, "its drive stays reserved until it is erased; its agent goes on or begins anew")
	}
	return nil
}
