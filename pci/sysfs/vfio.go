package sysfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/go-cyborg/cyborg/pci"
)

// IsOpenInVFIO reports whether a process, such as a guest, has opened the VFIO group of a PCI function. The root
// argument is the mount point of sysfs. The group files must be in root/../dev/vfio. An error means that the answer is
// unknown.
//
// The check briefly opens the group, and only one process can have a group open at a time. Do not call IsOpenInVFIO
// while a guest that uses the function might be starting.
func IsOpenInVFIO(root string, a pci.Address) (bool, error) {
	devices := filepath.Join(root, "bus", "pci", "devices")
	target, err := os.Readlink(filepath.Join(devices, a.String(), "driver"))
	switch driver := filepath.Base(target); {
	case errors.Is(err, fs.ErrNotExist): // the kernel does not unbind or remove a function while it is open
		_, err = os.Stat(devices)
		return false, err
	case err != nil:
		return false, err
	case strings.Contains(driver, "uio"):
		return false, fmt.Errorf("the driver %s does not reveal the users of %s; unbind it once the device is unused", driver, a)
	case !strings.Contains(driver, "vfio"): // a variant driver can have any name
		if _, err := os.Stat(filepath.Join(devices, a.String(), "vfio-dev")); errors.Is(err, fs.ErrNotExist) {
			return false, nil
		}
	}
	group, err := os.Readlink(filepath.Join(devices, a.String(), "iommu_group"))
	if err != nil {
		return false, err
	}
	f, err := os.OpenFile(filepath.Join(root, "..", "dev", "vfio", filepath.Base(group)), os.O_RDWR, 0)
	if errors.Is(err, syscall.EBUSY) {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	return false, f.Close()
}
