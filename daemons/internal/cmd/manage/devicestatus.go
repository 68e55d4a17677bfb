package manage

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/internal/cli"
	"github.com/go-cyborg/cyborg/daemons/internal/control/capacity"
	"github.com/go-cyborg/cyborg/daemons/internal/deployment"
	"github.com/go-cyborg/cyborg/daemons/internal/fleet"
	"github.com/go-cyborg/cyborg/daemons/internal/hardware"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile"
)

const addressRule = "The address of a card that is not itself a device selects all of its virtual functions. The command is audited and safe to repeat."

func (t Tool) deviceDisableCommand() cli.Command {
	return cli.Command{
		Use: "disable" + deviceArguments, Short: "Take a device out of scheduling", Long: "A running guest keeps the device. " + addressRule,
		Example: Program + " device disable compute-1 0000:3b:00.0 --reason 'ticket 4711'", MinArgs: 1, MaxArgs: 2,
		Flags: append(cli.OutputFlags(), cli.StringFlag("reason TEXT", "note for other operators, shown by device list and host show")),
		Run:   t.withStore(func(s *session, ctx context.Context) error { return s.setDeviceStatus(ctx, store.ActionDisable) }),
	}
}

func (t Tool) deviceEnableCommand() cli.Command {
	return cli.Command{
		Use: "enable" + deviceArguments, Short: "Put a disabled device back into scheduling", Long: addressRule,
		Example: Program + " device enable " + exampleUUID, MinArgs: 1, MaxArgs: 2,
		Flags: append(cli.OutputFlags(), cli.StringFlag("reason TEXT", "note for the audit log")),
		Run:   t.withStore(func(s *session, ctx context.Context) error { return s.setDeviceStatus(ctx, store.ActionEnable) }),
	}
}

func (t Tool) deviceAcknowledgeCommand() cli.Command {
	return cli.Command{
		Use: "acknowledge HOST ADDRESS", Short: "Accept a card's loss, errors, narrow link or selection at a new address",
		Long:    "The command changes no device. Further errors, or another link width, raise a new problem. It is audited.",
		Example: Program + " device acknowledge compute-1 0000:3b:00.0 --reason 'removed for good'", MinArgs: 2, MaxArgs: 2,
		Flags: append(cli.OutputFlags(), cli.StringFlag("reason TEXT", "note for the audit log")),
		Run:   t.withStore((*session).acknowledgeCard),
	}
}

// changedDevice is one row of "device disable" and "device enable".
type changedDevice struct {
	UUID    string `json:"uuid"`
	Host    string `json:"host"`
	Address string `json:"address"`
	Enabled bool   `json:"enabled"`
	InUse   bool   `json:"in_use"` // or awaiting cleanup
}

func (s *session) setDeviceStatus(ctx context.Context, action string) error {
	named, err := s.resolveDevices(ctx)
	if err != nil {
		return err
	}
	host, devices := named.Host, named.Devices
	if deployment.Tool(s.cfg).Trial {
		fmt.Fprintln(s.Stderr, "warning: [placement] is missing, so the host's next report updates Placement")
	} else if err = s.connectPlacement(ctx); err == nil {
		err = s.assemble(ctx)
	}
	if err != nil {
		return err
	}
	var rows []changedDevice
	var claims []reconcile.Claim
	var storeErr error
	changed := map[string]bool{}
	for _, d := range devices {
		withdrawn, err := s.store.SetDeviceStatusAudited(ctx, s.newAuditEntry(action, d.UUID, s.String("reason")))
		if err != nil {
			storeErr = fmt.Errorf("%s %s: %w", action, d.UUID, err)
			break
		}
		changed[d.UUID] = true
		claims = append(claims, withdrawn...)
		rows = append(rows, changedDevice{d.UUID, host, fleet.AddressOf(d.ControlPath.Info), action == store.ActionEnable, d.Held()})
	}
	if s.plane != nil && len(changed) > 0 {
		isChanged := func(d *reconcile.Device) bool { return changed[d.UUID] }
		if _, err := s.plane.Capacity.SyncHost(ctx, host, capacity.Options{Changed: isChanged, Claims: claims}); err != nil {
			return errors.Join(storeErr, fmt.Errorf("the status is stored, but Placement is out of date until the host's next report: %w", err))
		}
	}
	if storeErr != nil {
		return storeErr
	}
	return cli.WriteList(s.Call, rows, []string{"HOST", "ADDRESS", "DEVICE", "ENABLED", "IN USE"}, func(d changedDevice) []string {
		return []string{d.Host, d.Address, d.UUID, fmt.Sprint(d.Enabled), fmt.Sprint(d.InUse)}
	})
}

func (s *session) acknowledgeCard(ctx context.Context) error {
	host := s.Args[0]
	var address hardware.Address
	if err := address.UnmarshalText([]byte(s.Args[1])); err != nil {
		return cli.Usagef("%v", err)
	}
	detail := strings.TrimSuffix(address.String()+": "+s.String("reason"), ": ")
	err := s.store.AcknowledgeCard(ctx, host, address, s.newAuditEntry("device acknowledge", host, detail))
	if errors.Is(err, store.ErrNothingToAcknowledge) {
		err = fmt.Errorf("%w; see %s host list --problems", err, Program)
	}
	if err != nil {
		return fmt.Errorf("cannot acknowledge %s of host %q: %w", address, host, err)
	}
	if s.Format() == "json" {
		return cli.WriteJSON(s.Stdout, map[string]any{"host": host, "address": address, "acknowledged": true})
	}
	_, err = fmt.Fprintf(s.Stdout, "acknowledged %s of host %s\n", address, cli.Printable(host))
	return err
}
