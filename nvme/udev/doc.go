// Package udev generates udev rules that stop a Linux host from acting on the contents of its tenants' NVMe drives.
//
// When a drive returns from a guest, udev probes it like any local disk. It activates the guest's LVM volumes and md
// arrays, which blocks the erase, and creates /dev/disk links from labels that the guest chose. [Rules] turns this off
// for the drives with the given serial numbers, and [Missing] reports the drives that have no installed rule.
//
// Never pass the serial number of a drive that the host mounts: systemd would wait for it in vain at the next boot.
package udev
