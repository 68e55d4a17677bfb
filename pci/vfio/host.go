package vfio

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/internal/pcibind"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/pci/sysfs"
)

const vfioDriver = "vfio-pci"

// Kernel holds the operations that a tree of ordinary files cannot simulate.
type Kernel interface {
	// WriteAttribute writes to a sysfs file and returns when the write has taken effect.
	WriteAttribute(path, text string) error
	// IsOpen reports whether a process has opened the group of a function that has a VFIO driver.
	IsOpen(pci.Address) (bool, error)
}

type linuxKernel struct{ sysfs string }

func (linuxKernel) WriteAttribute(path, text string) error { return pcibind.WriteAttribute(path, text) }

func (k linuxKernel) IsOpen(a pci.Address) (bool, error) { return sysfs.IsOpenInVFIO(k.sysfs, a) }

// host reads and changes the drivers of functions. It keeps no state.
type host struct {
	sysfs  string
	kernel Kernel
}

func newHost(root string, kernel Kernel) host {
	h := host{filepath.Join(root, "sys"), kernel}
	if kernel == nil {
		h.kernel = linuxKernel{h.sysfs}
	}
	return h
}

func (h host) function(address string) pcibind.Function {
	return pcibind.Function{Sysfs: h.sysfs, Address: address, Write: h.kernel.WriteAttribute}
}

// inspect checks g against a new scan. It returns the current group and the addresses of all members of the IOMMU group.
// A scan omits functions that do not respond, so the members and the number of virtual functions are read separately.
func (h host) inspect(g Group) (_ Group, members []string, _ error) {
	devices, _, err := sysfs.New(h.sysfs).Scan()
	if err != nil {
		return g, nil, err
	}
	if g, err = g.refresh(devices); err != nil {
		return g, nil, err
	}
	entries, err := os.ReadDir(h.function(g.Address().String()).Path("iommu_group/devices"))
	if err != nil {
		return g, nil, err
	}
	for _, e := range entries {
		if !slices.ContainsFunc(devices, func(d pci.Device) bool { return d.Address.String() == e.Name() }) {
			return g, nil, g.refuse(e.Name() + " in its IOMMU group cannot be read; check the kernel log")
		}
		members = append(members, e.Name())
	}
	return g, members, h.checkNoVFs(g)
}

func (h host) checkNoVFs(g Group) error {
	for _, f := range g.Functions {
		switch count, err := h.function(f.Device.Address.String()).Read("sriov_numvfs"); {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return err
		case count != "0":
			return &RefusedError{f.Device.Address, reasonHasVFs}
		}
	}
	return nil
}

// snapshot records the current drivers of a group and decides which functions to rebind.
func (h host) snapshot(g Group) ([]savedFunction, error) {
	var functions []savedFunction
	for _, decision := range g.Functions {
		f := h.function(decision.Device.Address.String())
		override, err := f.Override()
		if err != nil {
			return nil, err
		}
		rebind := !decision.Device.HasVFIODriver()
		if _, err := os.Stat(filepath.Join(h.sysfs, "bus/pci/drivers", vfioDriver)); rebind && err != nil {
			return nil, g.refuse("the vfio-pci driver is not loaded; run modprobe vfio-pci")
		}
		functions = append(functions, savedFunction{f.Address, modelID(decision.Device), rebind, decision.Device.Driver, override})
	}
	return functions, nil
}

// mayHaveVFIODriver is like [pci.Device.HasVFIODriver], but is also true if the answer is unknown.
func mayHaveVFIODriver(f pcibind.Function) bool {
	if driver, err := f.Driver(); err != nil || strings.Contains(driver, "vfio") {
		return true
	}
	_, err := os.Stat(f.Path("vfio-dev"))
	return !errors.Is(err, fs.ErrNotExist)
}

// checkIdle returns [ErrInUse] if the group of the given functions is open. Unbinding would then block in the kernel.
func (h host) checkIdle(addresses []string) error {
	for _, text := range addresses {
		if !mayHaveVFIODriver(h.function(text)) {
			continue
		}
		address, err := pci.ParseAddress(text)
		if err != nil {
			return err
		}
		switch isOpen, err := h.kernel.IsOpen(address); {
		case err != nil:
			return fmt.Errorf("cannot check whether %s is in use: %w", address, err)
		case isOpen:
			return fmt.Errorf("%s: %w", address, ErrInUse)
		}
	}
	return nil
}

func (h host) bindAll(ctx context.Context, functions []savedFunction) error {
	for _, f := range functions {
		if err := ctx.Err(); err != nil {
			return err
		}
		if !f.Rebind {
			continue
		}
		if err := setDriver(h.function(f.Address), vfioDriver, vfioDriver); err != nil {
			return err
		}
	}
	return nil
}

// restoreAll restores as many functions as possible. It unbinds all of them first, so that no host driver starts while
// another function of the group can still be opened or reset through VFIO.
func (h host) restoreAll(functions []savedFunction) error {
	var errs []error
	var detached []savedFunction
	for _, saved := range functions {
		switch needsDriver, err := h.detach(saved); {
		case err != nil:
			errs = append(errs, err)
		case needsDriver:
			detached = append(detached, saved)
		}
	}
	for _, saved := range detached {
		errs = append(errs, setDriver(h.function(saved.Address), saved.Driver, saved.Override))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("cannot restore former drivers: %w", err)
	}
	return nil
}

// detach unbinds a function from vfio-pci and reports whether to restore its saved settings. It leaves the function alone
// if Bind did, if it was removed or replaced by another model, or if an operator has since chosen a third driver.
func (h host) detach(saved savedFunction) (bool, error) {
	if !saved.Rebind {
		return false, nil
	}
	f := h.function(saved.Address)
	driver, err := f.Driver()
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	vendor, vendorErr := f.Read("vendor")
	product, productErr := f.Read("device")
	switch err := errors.Join(err, vendorErr, productErr); {
	case err != nil || strings.ReplaceAll(vendor+":"+product, "0x", "") != saved.Model:
		return false, err
	case driver == vfioDriver:
		return true, f.Rebind("")
	}
	return driver == "" || driver == saved.Driver, nil
}

// setDriver binds a function to driver, verifies the result and sets driver_override.
func setDriver(f pcibind.Function, driver, override string) error {
	if err := f.Rebind(driver); err != nil {
		return err
	}
	switch current, err := f.Driver(); {
	case err != nil:
		return err
	case current != driver:
		return fmt.Errorf("driver %q did not accept %s; check the kernel log and that its module is loaded", driver, f.Address)
	}
	if current, err := f.Override(); err != nil || current == override {
		return err
	}
	return f.SetOverride(override)
}
