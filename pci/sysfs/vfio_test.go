package sysfs_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/pci/sysfs"
)

func TestIsOpenInVFIOFailsWithoutEvidence(t *testing.T) {
	t.Parallel()
	if _, err := sysfs.IsOpenInVFIO(t.TempDir(), pci.Address{}); err == nil {
		t.Error("no error without a PCI tree")
	}
	for _, c := range []struct {
		driver, group string
		isUnknown     bool
	}{{"nvidia", "8", false}, {"vfio-pci", "7", false}, {"vfio-pci", "8", true}, {"mlx5_vfio_pci", "8", true}, {"uio_pci_generic", "7", true}} {
		root := t.TempDir()
		function, groups := filepath.Join(root, "sys/bus/pci/devices/0000:00:00.0"), filepath.Join(root, "dev/vfio")
		if err := errors.Join(
			os.MkdirAll(function, 0o700), os.MkdirAll(groups, 0o700), os.WriteFile(filepath.Join(groups, "7"), nil, 0o600),
			os.Symlink(c.driver, filepath.Join(function, "driver")), os.Symlink(c.group, filepath.Join(function, "iommu_group")),
		); err != nil {
			t.Fatal(err)
		}
		if isOpen, err := sysfs.IsOpenInVFIO(filepath.Join(root, "sys"), pci.Address{}); isOpen || (err != nil) != c.isUnknown {
			t.Errorf("%+v: IsOpenInVFIO() = %t, %v", c, isOpen, err)
		}
	}
}

func TestIsOpenInVFIOChecksTheGroupOfAVariantDriverWithAnyName(t *testing.T) {
	t.Parallel()
	root := filepath.Join(t.TempDir(), "sys")
	function := filepath.Join(root, "bus/pci/devices/0000:00:00.0")
	if err := errors.Join(
		os.MkdirAll(filepath.Join(function, "vfio-dev/vfio0"), 0o700),
		os.Symlink("nvidia", filepath.Join(function, "driver")), os.Symlink("8", filepath.Join(function, "iommu_group")),
	); err != nil {
		t.Fatal(err)
	}
	if _, err := sysfs.IsOpenInVFIO(root, pci.Address{}); err == nil {
		t.Error("the function counts as idle, although its group file is missing")
	}
}
