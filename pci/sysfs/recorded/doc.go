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
package recorded
