package teardown

import (
	"context"
	"errors"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
)

// Agents reaches the agents of the compute hosts.
type Agents interface {
	RemoveVGPUMdev(ctx context.Context, host string, args cyborgrpc.MdevArgs) error
	// SupportsCleaning says whether [upgrade_levels] agent lets CleanupDevice be sent.
	SupportsCleaning() bool
	// CleanupDevice has an agent look which devices of its host have to be erased.
	CleanupDevice(ctx context.Context, host string, device *cyborg.Device) (answer string, err error)
}

// RemoveMdev removes the mediated device of a handle. There may be none: its bind was cut short, or the host started
// again.
func (l *Leaver) RemoveMdev(ctx context.Context, host string, h arq.Handle) error {
	args, err := MdevArgs(h)
	if err != nil {
		return err
	}
	if err := l.Agents.RemoveVGPUMdev(ctx, host, args); !errors.Is(err, cyborgrpc.ErrNoMdev) {
		return err
	}
	return nil
}

// MdevArgs is what an agent must know of the mediated device of a handle.
func MdevArgs(h arq.Handle) (cyborgrpc.MdevArgs, error) {
	address, err := h.Info.Address()
	if err != nil {
		return cyborgrpc.MdevArgs{}, err
	}
	asked, err := h.Info.Text("asked_type")
	return cyborgrpc.MdevArgs{PCIAddr: address.String(), AskedType: asked, AHUUID: h.UUID}, err
}
