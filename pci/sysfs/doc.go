// Package sysfs reads the PCI functions of a Linux host from its sysfs tree.
//
//	devices, warnings, err := sysfs.New("/sys").Scan()
//
// The root is configurable, so tests and demos can read an ordinary directory with the same layout (package recorded
// builds one from text). The package builds on every platform.
//
// # Files read
//
// For every entry of bus/pci/devices, a scan reads the files vendor, device, class, numa_node and sriov_totalvfs, the
// links driver, physfn and iommu_group, and the directories vfio-dev and net. IDs come only from vendor and device,
// because the configuration header of a virtual function holds ffff:ffff. That header, the first 64 bytes of config, is
// read only to check that the device responds.
//
// # Hotplug and errors
//
// A scan skips a device, with a warning, if it disappears while being read (ENOENT, ENODEV or a dangling link), if its
// domain is above ffff and so does not fit an attach handle, or if it has fallen off the bus (vendor or the whole
// configuration header reads as ones). A virtual function is returned even if its parent is gone.
//
// Any other failure is an error, as is a bus/pci/devices that is missing, is empty or holds only dangling links. A
// caller that mistook an unreadable host for an empty one would withdraw every free device.
package sysfs
