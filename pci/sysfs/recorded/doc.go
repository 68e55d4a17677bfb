// Package recorded builds sysfs-like trees from text, to simulate a host in demos and tests.
//
// A [Tree] comes from a table of devices ([ParseDevices]) or from a recorded
// tree in JSON ([ParseJSON]); trees can be merged ([Merge]). [Tree.Expand]
// writes one into a directory, symbolic links included, which
// sysfs.New can then read.
//
// # Table of devices
//
// Each line describes one device. Columns are separated by tabs or at least two spaces. Comment lines begin with "#":
//
//	address  vendor  device  class  driver|-  numa|-  extra...
//
// class has four or six digits. numa "-" means that there is no numa_node file
// at all. extra are blank-separated words: totalvfs=N numvfs=N physfn=ADDRESS
// vf=N net=NAME vgpu=TYPE nvme=CONTROLLER:NAMESPACE,... vfio=NAME iommu=GROUP
// rev=XX name="text" subsystem=VENDOR:ID width=CURRENT/MAX speed=CURRENT/MAX
// aer=CORRECTABLE/NONFATAL/FATAL serial=NUMBER dsn=00-11-22-33-44-55-66-77 slot=NAME.
// port=ADDRESS puts the
// device behind a bridge from an earlier line.
//
// # Recorded tree
//
// A JSON object whose member "tree" maps absolute paths under /sys to nodes:
// {"dir":true}, {"link":"target"}, {"text":"content"}, {"b64":"content"}.
// Other nodes and other paths are left out.
//
// # What a recording cannot answer
//
// The output of "cyborg-agent record" is such a tree, with pseudonyms for serial numbers, UUIDs and most interface names. It has
// only what the agent reads, so these lookups of package sysfs do not describe the recorded host:
//
//   - BlockFunctions finds no block device. Its error matches [io/fs.ErrNotExist].
//   - HostUses finds nothing, without an error. The file has the result under "host_uses".
//   - IsOpenInVFIO fails for a function with a VFIO driver, because /dev is not recorded.
//   - Attribute and Entries lack all other files. These include iommu_group/devices, so package vfio can neither list
//     nor bind a group. SetAttribute, mdev.Create and mdev.Remove have no kernel to act on.
//   - Health has no link, and Identify no serial number, for a function that has a VFIO driver or mediated devices, unless
//     the host was recorded with --read-assigned. Without that flag, Scan lists such a function even if it has fallen off the bus.
//   - Faults and CheckSerials do not repeat the host's errors. The file has them under "failures" and "not_recorded".
//   - Mdevs finds nothing, without an error, in a file from a release that did not record /sys/bus/mdev, and Mdev
//     reports every device as missing. mdev.Types lists the devices of such a file.
package recorded
