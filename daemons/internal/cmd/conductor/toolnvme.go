package conductor

import (
	"context"
	"errors"
	"fmt"
	"text/tabwriter"
	"time"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/teardown"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/rpc"
)

// What the sub-command nvme does with a device.
const (
	wordRetry = "retry"
	wordForce = "force-available"
)

// unerasedHelp says what force-available risks.
const unerasedHelp = "the next guest can read what the last one left on the drive, so erase it by hand first"

// driveView is an NVMe device as the sub-command nvme shows it.
type driveView struct {
	Host     string                `json:"host"`
	Address  string                `json:"address"`
	Device   string                `json:"device"`
	State    reconcile.DeviceState `json:"state"`
	Since    time.Time             `json:"since"`
	Request  string                `json:"request"`  // "" for none
	Instance string                `json:"instance"` // "" for none
	Erase    string                `json:"erase"`    // running, unknown, or "" for none
}

func viewOfDrive(d store.Drive) driveView {
	v := driveView{Host: d.Host, Address: addressOf(d.Path), Device: d.UUID, State: d.State, Since: d.Since, Request: d.Request, Instance: d.Instance}
	switch {
	case d.Running:
		v.Erase = "running"
	case d.Attempt != "":
		v.Erase = "unknown"
	}
	return v
}

// addressOf is the PCI address in the text of a control path, or that text where it has none.
func addressOf(path string) string {
	info, err := arq.ParseHandleInfo(path)
	if err != nil {
		return path
	}
	address, err := info.Address()
	if err != nil {
		return path
	}
	return address.String()
}

// holder is what has the drive, in words.
func (v driveView) holder() string {
	switch {
	case v.Request != "":
		return "request " + line(v.Request) + " of instance " + orDash(v.Instance)
	case v.Erase == "running":
		return "its agent erases it"
	case v.Erase != "":
		return "an erase that its agent is not heard of"
	}
	return "-"
}

// drives lists the NVMe devices.
func (t *tool) drives(ctx context.Context) error {
	found, err := t.store.DriveList(ctx)
	if err != nil {
		return err
	}
	views := make([]driveView, len(found))
	for i, d := range found {
		views[i] = viewOfDrive(d)
	}
	if t.cfg.Bool("plan", "json") {
		return t.writeJSON(views)
	}
	table := tabwriter.NewWriter(t.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "HOST\tADDRESS\tDEVICE\tSTATE\tSINCE\tHELD BY\n")
	for _, v := range views {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\n",
			line(v.Host), orDash(v.Address), line(v.Device), orDash(string(v.State)), v.Since.Format(time.RFC3339), v.holder())
	}
	return table.Flush()
}

// drive reads a device that somebody named.
func (t *tool) drive(ctx context.Context, id string) (reconcile.Device, string, error) {
	d, host, err := t.store.Device(ctx, id)
	if _, none := errors.AsType[*arq.NotFoundError](err); none {
		return d, host, fmt.Errorf("no device %s is stored; %s %s lists the drives that there are", line(id), Program, commandNVMe)
	}
	return d, host, err
}

// refusedDrive says what else can be done with a drive whose state does not take what was asked.
func refusedDrive(err error) error {
	if _, refused := errors.AsType[*cyborg.CleanupError](err); refused {
		return fmt.Errorf("%w; only a drive in state %s takes this, see %s %s", err, reconcile.StateError, Program, commandNVMe)
	}
	return err
}

// retryCleanup has a drive erased again.
func (t *tool) retryCleanup(ctx context.Context, id string) error {
	d, host, err := t.drive(ctx, id)
	if err != nil {
		return err
	}
	if err := t.store.RetryCleanup(ctx, d.UUID); err != nil {
		return refusedDrive(err)
	}
	fmt.Fprintf(t.Stdout, "device %s on %s waits for its erase\n", d.UUID, line(host))
	if answer, err := t.tellAgent(ctx, host, d); err != nil {
		fmt.Fprintf(t.Stdout, "its agent was not told and looks by itself within a minute: %s\n", line(err.Error()))
	} else {
		fmt.Fprintf(t.Stdout, "its agent answers: %s\n", line(answer))
	}
	return nil
}

// tellAgent tells the agent of a host that a drive waits for its erase.
func (t *tool) tellAgent(ctx context.Context, host string, d reconcile.Device) (answer string, err error) {
	if !t.cfg.IsSet("DEFAULT", "transport_url") {
		return "", errors.New("[DEFAULT] transport_url is missing")
	}
	agents, hangUp, err := t.agents(ctx)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, hangUp()) }()
	if !agents.SupportsCleaning() {
		return "", errors.New("[upgrade_levels] agent = 1.0 keeps this program from it")
	}
	return teardown.TellOfCleanup(rpc.WithRequest(ctx, rpc.AdminContext()), agents, host, arq.Device{ID: d.ID, UUID: d.UUID, Type: d.Type})
}

// forceAvailable declares a drive clean. Who did so is recorded before anything is changed.
func (t *tool) forceAvailable(ctx context.Context, id string) (err error) {
	if !t.cfg.Bool("plan", "force") {
		return fmt.Errorf("%s needs --force, because nobody has seen that the drive is erased: %s", wordForce, unerasedHelp)
	}
	d, host, err := t.drive(ctx, id)
	if err != nil {
		return err
	}
	logger, err := service.NewLogger(service.LogConfigOf(t.Invocation, t.cfg))
	if err != nil {
		return fmt.Errorf("device %s stays as it is: %w", d.UUID, err)
	}
	defer func() { err = errors.Join(err, logger.Close()) }()
	trail := auditTrail{file: trailFile(t.cfg), log: logger.Named("cyborg.conductor.audit")}
	r := t.recordOf(d, host)
	if err := trail.write(r); err != nil {
		return fmt.Errorf("device %s stays as it is, because it cannot be recorded who declares it clean: %w; "+
			"make [DEFAULT] state_path and the file writable for this user, or run the command as their owner", d.UUID, err)
	}
	refused := t.store.ForceAvailable(ctx, d.UUID)
	unwritten := trail.write(r.ended(refused))
	if refused != nil {
		return errors.Join(refusedDrive(refused), unwritten)
	}
	offer := "on offer after the next report of its host"
	if d.Status == reconcile.StatusMaintaining {
		offer = "on offer once it is enabled"
	}
	fmt.Fprintf(t.Stdout, "device %s on %s is available, unverified, and %s\n", d.UUID, line(host), offer)
	if unwritten != nil {
		return fmt.Errorf("device %s is available, and that it is could not be recorded in %s: %w", d.UUID, trail.file, unwritten)
	}
	fmt.Fprintf(t.Stdout, "recorded in %s\n", trail.file)
	return nil
}
