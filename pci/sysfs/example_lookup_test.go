package sysfs_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/pci/mdev"
	"github.com/go-cyborg/cyborg/pci/sysfs"
	"github.com/go-cyborg/cyborg/pci/sysfs/recorded"
)

func ExampleFS_Device() {
	host, remove := simulateVGPUHost() // or sysfs.New("/sys")
	defer remove()

	address, err := pci.ParseAddress("3b:00.0")
	if err != nil {
		panic(err)
	}
	d, _, err := host.Device(address)
	if err != nil {
		panic(err)
	}
	fmt.Println(d.Address, d.VendorID, d.ProductID, d.Driver)

	_, _, err = host.Device(pci.Address{Bus: 0x3c})
	fmt.Println("absent:", errors.Is(err, fs.ErrNotExist))
	// Output:
	// 0000:3b:00.0 10de 1eb8 nvidia
	// absent: true
}

func ExampleFS_Mdev() {
	host, remove := simulateVGPUHost() // or sysfs.New("/sys")
	defer remove()

	vgpu, err := host.Mdev("4b20d080-1b54-4048-85b3-a6a62d165c01")
	if err != nil {
		panic(err)
	}
	t, err := mdev.ReadType(host, vgpu.Parent, vgpu.TypeID)
	if err != nil {
		panic(err)
	}
	fmt.Printf("%s on %s, /dev/vfio/%d\n", t.Name, vgpu.Parent, *vgpu.IOMMUGroup)
	// Output:
	// GRID T4-4Q on 0000:3b:00.0, /dev/vfio/91
}

const (
	vgpuUUID = "4b20d080-1b54-4048-85b3-a6a62d165c01"
	cardDir  = "devices/pci0000:3b/0000:3b:00.0"
	vgpuDir  = cardDir + "/" + vgpuUUID
	typeDir  = cardDir + "/mdev_supported_types/nvidia-230"
)

// newVGPUTree returns a host that has one card with one vGPU.
func newVGPUTree() recorded.Tree {
	tree, err := recorded.ParseDevices("0000:3b:00.0  10de  1eb8  0302  nvidia  0")
	if err != nil {
		panic(err)
	}
	return recorded.Merge(tree, recorded.Tree{
		"bus/mdev/devices/" + vgpuUUID:   {Link: "../../../" + vgpuDir},
		vgpuDir + "/mdev_type":           {Link: "../mdev_supported_types/nvidia-230"},
		vgpuDir + "/iommu_group":         {Link: "../../../../kernel/iommu_groups/91"},
		typeDir + "/devices/" + vgpuUUID: {Link: "../../../" + vgpuUUID},
		typeDir + "/name":                {Content: []byte("GRID T4-4Q\n")},
		typeDir + "/available_instances": {Content: []byte("3\n")},
	})
}

func simulateVGPUHost() (host sysfs.FS, remove func()) {
	dir, err := os.MkdirTemp("", "sysfs")
	if err != nil {
		panic(err)
	}
	if err := newVGPUTree().Expand(dir); err != nil {
		panic(err)
	}
	return sysfs.New(dir), func() { _ = os.RemoveAll(dir) }
}
