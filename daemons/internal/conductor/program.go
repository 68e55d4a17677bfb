package conductor

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/glance"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile"
)

// functionTrait starts the trait that names the function an FPGA carries.
const functionTrait = "CUSTOM_FPGA_FUNCTION_ID"

// program is the step that programs an FPGA. It cannot be taken back, and the whole card is written: one programming
// of a device at a time.
func (m *Manager) program(ctx context.Context, r arq.Request) (work, error) {
	image, err := m.image(ctx, r)
	if err != nil {
		return nil, err
	}
	d, p, err := m.target(ctx, r)
	if err != nil {
		return nil, err
	}
	driver := deref(p.DriverName)
	args, err := cyborgrpc.ProgramArgs(d, driver, image.ID)
	if err != nil {
		return nil, err
	}
	if needed, err := m.turn(ctx, r, p); err != nil || !needed {
		return nil, err
	}
	return func(ctx context.Context) (string, error) {
		done, err := m.cfg.Agents.FPGAProgram(ctx, r.Hostname, args)
		switch {
		case err != nil:
			return "", answer(r.Hostname, err)
		case !done:
			return "", fmt.Errorf("driver %s on %s could not program image %s", driver, r.Hostname, image.ID)
		case image.FunctionID == "":
			return image.ID, nil
		case m.cfg.Providers == nil:
			return "", errors.New("traits of providers cannot be written by this conductor")
		}
		return image.ID, m.cfg.Providers.ReplaceTraits(ctx, r.DeviceRPUUID, functionTrait, functionTraitOf(driver, image.FunctionID))
	}, nil
}

// Pauses between two looks whether a device can be programmed.
const (
	firstLook = 20 * time.Millisecond
	lastLook  = time.Second
)

// turn waits until nobody else programs the device. What was waited for may have loaded what the request wants: then
// nothing is needed any more.
func (m *Manager) turn(ctx context.Context, r arq.Request, p reconcile.Deployable) (needed bool, err error) {
	want, err := r.Group.Program()
	for pause := firstLook; err == nil; pause = min(2*pause, lastLook) {
		if !want.Needed(deref(p.BitstreamID)) {
			return false, nil
		}
		err := m.cfg.Store.StartProgramming(ctx, r)
		if errors.Is(err, store.ErrLoaded) { // since p was read
			return false, nil
		}
		if _, busy := errors.AsType[*store.DeviceBusyError](err); !busy {
			return err == nil, err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return false, fmt.Errorf("%w: %w", err, ctx.Err())
		}
		if _, p, err = m.target(ctx, r); err != nil {
			return false, err
		}
	}
	return false, err
}

// target reads the device and the deployable that a started bind has a handle of.
func (m *Manager) target(ctx context.Context, r arq.Request) (reconcile.Device, reconcile.Deployable, error) {
	d, _, err := m.cfg.Store.Device(ctx, r.Device.UUID)
	if i := slices.IndexFunc(d.Deployables, func(p reconcile.Deployable) bool { return p.ID == r.DeployableID }); i >= 0 {
		return d, d.Deployables[i], err
	}
	return d, reconcile.Deployable{}, err
}

// image looks up what the request's profile wants loaded.
func (m *Manager) image(ctx context.Context, r arq.Request) (glance.Image, error) {
	want, err := r.Group.Program()
	switch {
	case err != nil:
		return glance.Image{}, err
	case m.cfg.Images == nil:
		return glance.Image{}, errors.New("no image service is configured: set auth_type and its options in [glance]")
	case want.FunctionID != "":
		image, err := m.cfg.Images.ByFunction(ctx, want.FunctionID)
		image.FunctionID = want.FunctionID
		return image, err
	}
	return m.cfg.Images.ByID(ctx, want.BitstreamID)
}

var notOfTrait = regexp.MustCompile(`[^A-Z0-9_]`)

// functionTraitOf is the trait of a function. Cyborg 17 writes "_-" for a dash, which Placement refuses.
func functionTraitOf(driver, function string) string {
	return notOfTrait.ReplaceAllString(strings.ToUpper(functionTrait+"_"+driver+"_"+function), "_")
}
