package pci

import (
	"fmt"
	"strconv"
	"strings"
)

// Device describes one PCI function of a host. Fields that are unknown or do not apply have their zero value.
type Device struct {
	Address Address
	// VendorID and ProductID are four lower-case hexadecimal digits. They are compared with rules without
	// normalization.
	VendorID, ProductID string
	// SubsystemVendorID and SubsystemID identify the board, in the same form. They are empty if it has no such IDs.
	SubsystemVendorID, SubsystemID string
	// Class is the PCI class code. The zero value means unknown; by default, a [Selector] refuses such a device.
	Class Class
	// Driver is the name of the bound kernel driver, "" when none is bound.
	Driver string
	// NUMANode is the host NUMA node, nil when the host does not know it.
	NUMANode *int
	// PCIeRoot names the root complex above the function as sysfs does, such as "pci0000:80".
	PCIeRoot string
	// Switch is the upstream port of the outermost PCIe switch above the function, or nil if there is none. A switch
	// inside a card therefore does not hide the one that the card is plugged into.
	Switch *Address `json:",omitempty"`
	// IOMMUGroup is the number of the function's IOMMU group, or nil if the kernel uses no IOMMU. Functions in a group
	// are not isolated from each other. While the host uses one of them, the others cannot be assigned to a guest.
	IOMMUGroup *int
	// NoIOMMU is true if VFIO made up the group in its unsafe no-IOMMU mode. Such a group isolates nothing, and
	// hypervisors refuse it.
	NoIOMMU bool
	// Parent is the physical function of a virtual function, nil otherwise.
	// The parent itself may be gone from the host.
	Parent *Address
	// VFIndex is the number of a virtual function within its parent, from 0. It is nil if there is no readable parent.
	VFIndex *int
	// TotalVFs is the maximum number of virtual functions (sriov_totalvfs). It is positive only for a physical
	// function.
	TotalVFs int
	// VFIODev is the name of the function's VFIO character device, such as vfio0, or "" if it has none. Its presence
	// shows that the bound driver supports assignment to guests.
	VFIODev string
	// NetDevs are the names of the function's network interfaces.
	NetDevs []string
	// VGPUType is the current vGPU type of an NVIDIA virtual function, as set by sysfs.ReadVGPUTypes.
	VGPUType int
}

// PhysicalFunction reports whether the device supports SR-IOV virtual functions.
func (d Device) PhysicalFunction() bool { return d.TotalVFs > 0 }

// Class is a 24-bit PCI class code: base class, subclass and programming
// interface. The zero value is an unknown class, which differs from the known
// class 000000.
type Class struct {
	code  uint32
	known bool
}

// NewClass returns the class of a 24-bit code such as 0x010802.
func NewClass(code uint32) Class { return Class{code: code & 0xffffff, known: true} }

// ParseClass reads the content of a sysfs class file, such as "0x010802".
func ParseClass(text string) (Class, error) {
	digits, ok := strings.CutPrefix(strings.TrimSpace(text), "0x")
	code, err := strconv.ParseUint(digits, 16, 32)
	if !ok || err != nil || code > 0xffffff {
		return Class{}, fmt.Errorf("%q is not a pci class; want 0x and six hexadecimal digits", text)
	}
	return NewClass(uint32(code)), nil
}

// Known reports whether the class could be read.
func (c Class) Known() bool { return c.known }

// Code returns the 24-bit class code, or zero if the class is unknown.
func (c Class) Code() uint32 { return c.code }

// String returns the sysfs text 0xCCSSPP, or "unknown".
func (c Class) String() string {
	if !c.known {
		return "unknown"
	}
	return fmt.Sprintf("0x%06x", c.code)
}

// classNVM is base class 01 (mass storage), subclass 08 (non-volatile memory). It covers NVMe controllers with any
// programming interface.
const classNVM = 0x0108

// Excluded reports whether devices of this class are unsafe to assign by default. This is true only for non-volatile
// memory controllers, with any programming interface. See "Internal device-class exclusions" in the specification.
// Excluded returns false for an unknown class; a [Selector] refuses such devices in a separate check.
func (c Class) Excluded() bool { return c.known && c.code>>8 == classNVM }
