package controlplane

import (
	"context"
	"errors"

	"github.com/go-cyborg/cyborg/daemons/internal/control/hosts"
	"github.com/go-cyborg/cyborg/daemons/internal/control/instances"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
)

// agentCalls serves the remotable methods that agents call. Most go straight to the store, but an erase must first pass the gate,
// which refuses it while the device's last instance may still need the data.
type agentCalls struct {
	Store
	hostFacts

	gate  *instances.Gate
	hosts *hosts.Monitor
}

// These interfaces are optional for [cyborg.Local], which would refuse their calls as unsupported.
var (
	_ cyborg.HostFactStore = agentCalls{}
	_ cyborg.OwnerChecker  = agentCalls{}
)

// BeginCleanup implements [cyborg.CleanupKeeper].
func (c agentCalls) BeginCleanup(ctx context.Context, device, attempt string) error {
	return c.BeginCleanupAfter(ctx, device, attempt, nil)
}

// BeginCleanupAfter implements [cyborg.OwnerChecker].
func (c agentCalls) BeginCleanupAfter(ctx context.Context, device, attempt string, owners []cyborg.DataOwner) error {
	if err := c.gate.Check(ctx, device, attempt, owners); err != nil {
		return err
	}

	if err := c.noteCleanup(ctx, device); err != nil {
		return err
	}

	err := c.Store.BeginCleanup(ctx, device, attempt)
	if refusal, isRefused := errors.AsType[*cyborg.CleanupError](err); isRefused {
		c.gate.NoteRefusal(ctx, refusal)
	}

	return err
}

// FinishCleanup implements [cyborg.CleanupKeeper].
func (c agentCalls) FinishCleanup(ctx context.Context, device, attempt string, outcome cyborg.DeviceState, reason string) error {
	if err := c.noteCleanup(ctx, device); err != nil { // an older conductor may have begun it
		return err
	}
	return c.Store.FinishCleanup(ctx, device, attempt, outcome, reason)
}

func (c agentCalls) noteCleanup(ctx context.Context, device string) error {
	sender, err := cyborgrpc.ReadSender(ctx)
	if err != nil {
		return err
	}
	return c.hosts.NoteCleanup(ctx, sender, device)
}
