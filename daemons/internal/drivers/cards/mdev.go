package cards

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"

	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/pci"
)

// mdevDriver is a driver that supports mediated devices.
type mdevDriver struct{ *Driver }

var _ agent.Mediator = mdevDriver{}

// InitHost implements [agent.Driver]. It checks for permission to create the configured mediated device types, since
// every bind would otherwise fail.
func (m mdevDriver) InitHost(context.Context, agent.Caps) (agent.Needs, error) {
	var problems []error
	for _, t := range m.cfg.VGPUTypes {
		for _, text := range t.Addresses {
			a, err := pci.ParseAddress(text)
			if err == nil {
				err = m.cfg.PCI.Writable(a, mdevTypes+"/"+t.Name+"/create")
			}
			if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
				problems = append(problems, fmt.Errorf("%s lists %s, but this process is not allowed to create such devices: %w; "+
					"run it with CAP_DAC_OVERRIDE and /sys writable, as the systemd unit does",
					m.cfg.describeOption("[gpu_devices] enabled_vgpu_types"), t.Name, err))
			}
		}
	}
	if problems != nil {
		return agent.Needs{}, &agent.ConfigError{Err: errors.Join(problems...)}
	}
	return agent.Needs{}, nil
}

// NewMediator returns a mediator that needs no enabled driver.
func NewMediator(tree Tree) agent.Mediator { return mdevDriver{&Driver{cfg: Config{PCI: tree}}} }

// CreateMdev implements [agent.Mediator].
func (m mdevDriver) CreateMdev(_ context.Context, parent pci.Address, kind, uuid string) error {
	if err := checkPathElements(kind, uuid); err != nil {
		return err
	}
	if _, err := m.cfg.PCI.Entries(parent, mdevTypes+"/"+kind+"/devices/"+uuid); err == nil {
		return fmt.Errorf("mediated device %s of %s: %w", uuid, parent, fs.ErrExist)
	}
	err := m.cfg.PCI.SetAttribute(parent, mdevTypes+"/"+kind+"/create", uuid)
	if errors.Is(err, syscall.EEXIST) { // the UUID exists on another card
		err = fmt.Errorf("mediated device %s of %s: %w", uuid, parent, fs.ErrExist)
	}
	return err
}

// RemoveMdev implements [agent.Mediator].
func (m mdevDriver) RemoveMdev(_ context.Context, parent pci.Address, kind, uuid string) error {
	if err := checkPathElements(kind, uuid); err != nil {
		return err
	}
	return m.cfg.PCI.SetAttribute(parent, mdevTypes+"/"+kind+"/devices/"+uuid+"/remove", "1")
}

// checkPathElements rejects names that would allow path traversal.
func checkPathElements(names ...string) error {
	for _, name := range names {
		if name == "" || name == "." || name == ".." || strings.ContainsAny(name, "/\x00\n") {
			return fmt.Errorf("%q is not a valid mediated device name or type", name)
		}
	}
	return nil
}
