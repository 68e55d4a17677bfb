//go:build linux && vmguest

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"
	"unsafe"

	"github.com/go-cyborg/cyborg/internal/pcibind"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/pci/vfio"
)

// unawareKernel is the real kernel, but misses an open group, as when a guest opens it just after the check.
type unawareKernel struct{}

func (unawareKernel) IsOpen(pci.Address) (bool, error) { return false, nil }

func (unawareKernel) WriteAttribute(path, text string) error {
	return pcibind.WriteAttribute(path, text)
}

// restoreOpenDevice makes the kernel block: vfio-pci does not release a function whose device file is open.
func restoreOpenDevice(ctx context.Context, cfg vfio.Config, owner string, group vfio.Group) error {
	cfg.Kernel = unawareKernel{}
	first, err := vfio.Open(cfg)
	if err != nil {
		return err
	}

	nodes, err := first.Bind(ctx, owner, group)
	if err != nil {
		return err
	}

	closeDevice, err := openDevice(nodes[0], nodes[1], group.Functions[len(group.Functions)-1].Device.Address)
	if err != nil {
		return err
	}
	defer closeDevice() // this process could not exit otherwise

	if err := restoreBriefly(ctx, first, owner); !errors.Is(err, vfio.ErrBlocked) {
		return errors.Join(errors.New("the restore did not block"), err)
	}

	if err := first.Close(); err != nil {
		return err
	}

	second, err := vfio.Open(cfg)
	if err != nil {
		return err
	}
	defer second.Close()
	if err := checkWithheld(ctx, second, owner, group); err != nil {
		return err
	}
	closeDevice()
	for len(second.Owners()) > 0 {
		time.Sleep(10 * time.Millisecond)
	}
	fmt.Println("blocked, withheld, restored")
	return nil
}

func restoreBriefly(ctx context.Context, binder *vfio.Binder, owner string) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	return binder.Restore(ctx, owner)
}

func checkWithheld(ctx context.Context, binder *vfio.Binder, owner string, group vfio.Group) error {
	_, bindErr := binder.Bind(ctx, "other", group)
	for _, err := range []error{bindErr, binder.Check([]vfio.Group{group})[0].Err} {
		if _, ok := errors.AsType[*vfio.RefusedError](err); !ok {
			return errors.Join(errors.New("the blocked group was not refused"), err)
		}
	}

	if err := restoreBriefly(ctx, binder, owner); !errors.Is(err, vfio.ErrBlocked) {
		return errors.Join(errors.New("the second restore did not wait"), err)
	}

	return nil
}

// openDevice opens a function as QEMU does. The result may be called repeatedly.
func openDevice(containerNode, groupNode string, address pci.Address) (closeAll func(), _ error) {
	const setIOMMU, setContainer, getDevice, type1v2 = 0x3b66, 0x3b68, 0x3b6a, 3 // linux/vfio.h
	container, containerErr := os.OpenFile(containerNode, os.O_RDWR, 0)
	group, groupErr := os.OpenFile(groupNode, os.O_RDWR, 0)
	if err := errors.Join(containerErr, groupErr); err != nil {
		return nil, err
	}

	containerFD := int32(container.Fd())
	if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, group.Fd(), setContainer, uintptr(unsafe.Pointer(&containerFD))); errno != 0 {
		return nil, fmt.Errorf("set the container: %w", errno)
	}

	if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, container.Fd(), setIOMMU, type1v2); errno != 0 {
		return nil, fmt.Errorf("set the IOMMU: %w", errno)
	}

	name := append([]byte(address.String()), 0)
	fd, _, errno := syscall.Syscall(syscall.SYS_IOCTL, group.Fd(), getDevice, uintptr(unsafe.Pointer(&name[0])))
	if errno != 0 {
		return nil, fmt.Errorf("open the device: %w", errno)
	}

	device := os.NewFile(fd, address.String())
	return func() {
		for _, file := range []*os.File{group, container, device} { // the device keeps the others open
			_ = file.Close()
		}
	}, nil
}
