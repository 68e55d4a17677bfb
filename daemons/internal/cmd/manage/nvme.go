package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/cli"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/control/operations"
	"github.com/go-cyborg/cyborg/daemons/internal/fleet"
	"github.com/go-cyborg/cyborg/daemons/internal/logging"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/rpc"
)

func (t Tool) nvmeListCommand() cli.Command {
	return cli.Command{
		Use: "list", Short: "List the NVMe drives with their state and holder", Example: Program + " nvme list",
		Flags: cli.OutputFlags(), Run: t.withStore((*session).listDrives),
	}
}

func (t Tool) nvmeRetryCommand() cli.Command {
	return cli.Command{
		Use: "retry DEVICE", Short: "Retry the failed erase of a drive", Example: Program + " nvme retry " + exampleUUID,
		MinArgs: 1, MaxArgs: 1, Run: t.withStore((*session).retryCleanup),
	}
}

func (t Tool) nvmeForceCommand() cli.Command {
	return cli.Command{
		Use: "force-available DEVICE --force", Short: "Make a drive available although its erase failed",
		Long: "Warning: " + unerasedHelp + ".", Example: Program + " nvme force-available " + exampleUUID + " --force",
		Flags:   []config.Option{cli.BoolFlag("force", "confirm that the drive was erased by other means")},
		MinArgs: 1, MaxArgs: 1, Run: t.withStore((*session).forceAvailable),
	}
}

// unerasedHelp describes the risk of force-available.
const unerasedHelp = "the next guest can read the previous guest's data, so erase the drive manually first"

// driveView is one row of "nvme list".
type driveView struct {
	Host     string                `json:"host"`
	Address  string                `json:"address"`
	Device   string                `json:"device"`
	State    reconcile.DeviceState `json:"state"`
	Since    time.Time             `json:"since"`
	Request  string                `json:"request"`  // empty if the drive is not bound
	Instance string                `json:"instance"` // empty if the drive is not bound
	Erase    string                `json:"erase"`    // running, unknown, or empty if no erase has begun
	// Waiting explains why the erase has not started.
	Waiting string `json:"waiting,omitempty"`
	// Failure explains why the erase or cleanup has failed.
	Failure string `json:"failure,omitempty"`
}

func viewOfDrive(d store.Drive) driveView {
	v := driveView{Host: d.Host, Address: fleet.AddressOf(d.Path), Device: d.UUID, State: d.State, Since: d.Since, Request: d.Request, Instance: d.Instance}
	v.Waiting = d.WaitReason
	v.Failure = d.Failure
	switch {
	case d.Running:
		v.Erase = "running"
	case d.Attempt != "":
		v.Erase = "unknown"
	}
	return v
}

// describeHolder describes the ARQ or erase that holds the drive.
func (v driveView) describeHolder() string {
	switch {
	case v.Request != "":
		return "request " + cli.Printable(v.Request) + " of instance " + cmp.Or(v.Instance, "-")
	case v.Waiting != "":
		return cli.Printable(v.Waiting)
	case v.Failure != "":
		return cli.Printable(v.Failure)
	case v.Erase == "running":
		return "erase in progress"
	case v.Erase != "":
		return "erase with an expired lease"
	}
	return "-"
}

func (s *session) listDrives(ctx context.Context) error {
	found, err := s.store.DriveList(ctx)
	if err != nil {
		return err
	}
	views := make([]driveView, len(found))
	for i, d := range found {
		views[i] = viewOfDrive(d)
	}
	return cli.WriteList(s.Call, views, []string{"HOST", "ADDRESS", "DEVICE", "STATE", "SINCE", "HELD BY"}, func(v driveView) []string {
		return []string{v.Host, v.Address, v.Device, string(v.State), v.Since.Format(time.RFC3339), v.describeHolder()}
	})
}

// loadDrive loads the device named on the command line, and its host.
func (s *session) loadDrive(ctx context.Context, id string) (reconcile.Device, string, error) {
	d, host, err := s.store.Device(ctx, id)
	if _, none := errors.AsType[*arq.NotFoundError](err); none {
		return d, host, fmt.Errorf("no device %s is stored; see %s nvme list", cli.Printable(id), Program)
	}
	return d, host, err
}

// explainRefusal adds advice to the error for a drive that is in the wrong state.
func explainRefusal(err error) error {
	if _, refused := errors.AsType[*cyborg.CleanupError](err); refused {
		return fmt.Errorf("%w; this command accepts only a drive in state %s, see %s nvme list", err, reconcile.StateError, Program)
	}
	return err
}

// retryCleanup schedules another erase of a drive whose erase failed.
func (s *session) retryCleanup(ctx context.Context) error {
	d, host, err := s.loadDrive(ctx, s.Args[0])
	if err != nil {
		return err
	}
	if err := s.store.RetryCleanup(ctx, d.UUID); err != nil {
		return explainRefusal(err)
	}
	fmt.Fprintf(s.Stdout, "device %s on %s is scheduled for another erase\n", d.UUID, cli.Printable(host))
	if answer, err := s.notifyAgent(ctx, host, d); err != nil {
		fmt.Fprintf(s.Stdout, "cannot notify the agent, which will notice the change within a minute: %s\n", cli.Printable(err.Error()))
	} else {
		fmt.Fprintf(s.Stdout, "agent response: %s\n", cli.Printable(answer))
	}
	return nil
}

// notifyAgent notifies the host's agent that a drive needs erasing.
func (s *session) notifyAgent(ctx context.Context, host string, d reconcile.Device) (answer string, err error) {
	if !s.cfg.IsSet("DEFAULT", "transport_url") {
		return "", errors.New("[DEFAULT] transport_url is missing")
	}
	plane, disconnect, err := s.connectBus(ctx)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, disconnect()) }()
	if !plane.Agents.SupportsCleaning() {
		return "", errors.New("[upgrade_levels] agent = 1.0 does not allow the cleanup_device call")
	}
	return operations.TellOfCleanup(rpc.WithRequest(ctx, rpc.AdminContext()), plane.Agents, host, arq.Device{ID: d.ID, UUID: d.UUID, Type: d.Type})
}

// forceAvailable marks a drive clean without erasing it. It records the user before it changes anything.
func (s *session) forceAvailable(ctx context.Context) (err error) {
	if !s.Bool("force") {
		return fmt.Errorf("force-available needs --force, because the drive is not known to be erased: %s", unerasedHelp)
	}
	d, host, err := s.loadDrive(ctx, s.Args[0])
	if err != nil {
		return err
	}
	logger, err := logging.NewLogger(logging.ConfigOf(s.cfg, s.Source.Program, s.Stderr))
	if err != nil {
		return fmt.Errorf("device %s was not changed: %w", d.UUID, err)
	}
	defer func() { err = errors.Join(err, logger.Close()) }()
	trail := auditTrail{file: forcedLogPath(s.cfg), log: logger.Named("cyborg.conductor.audit")}
	r := s.newForcedRecord(d, host)
	if err := trail.write(r); err != nil {
		return fmt.Errorf("device %s was not changed, because the audit record cannot be written: %w; "+
			"make [DEFAULT] state_path and the file writable for this user, or run the command as their owner", d.UUID, err)
	}
	refused := s.store.ForceAvailable(ctx, d.UUID)
	unwritten := trail.write(r.withOutcome(refused))
	if refused != nil {
		return errors.Join(explainRefusal(refused), unwritten)
	}
	entry := s.newAuditEntry("nvme force-available", d.UUID, "serial number "+r.Serial+" on "+host)
	if err := s.store.AppendAudit(ctx, entry); err != nil && !errors.Is(err, store.ErrNoExtensions) {
		fmt.Fprintf(s.Stderr, "cannot copy the record to the audit log: %v\n", err)
	}
	s.warnUnlessConsentPasses(ctx, "if the drive returns to error, follow the advice of cyborg-agent nvme status on its host")
	offer := "schedulable after the next report of its host"
	if d.Status == reconcile.StatusMaintaining {
		offer = "schedulable once it is enabled"
	}
	fmt.Fprintf(s.Stdout, "device %s on %s is available, unverified, and %s\n", d.UUID, cli.Printable(host), offer)
	if unwritten != nil {
		return fmt.Errorf("device %s is available, but the result could not be recorded in %s: %w", d.UUID, trail.file, unwritten)
	}
	fmt.Fprintf(s.Stdout, "recorded in %s\n", trail.file)
	return nil
}
