// Package vm is the story of managed mode, and that of NVMe drives between two guests, on a real Linux kernel: make vm
// plays its tests. A machine that QEMU emulates is the compute host, with SR-IOV network cards on two NUMA nodes, NVMe
// drives and an IOMMU; the static cyborg-agent runs in it. Broker, conductor and API are outside.
package vm
