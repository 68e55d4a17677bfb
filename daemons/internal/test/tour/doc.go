// Package tour takes one usual path through the assembled services for each feature of the product. A test acts as Nova,
// a tenant or an operator, and checks what they get: the devices of a guest, the free units in Placement, and the output
// of cyborg-manage.
//
// Most tests use a scene.Bay, which is a simulated cloud with the single compute host cn1.
//
// Read the files in this order:
//
//   - report_test.go: an agent reports its devices, and Placement offers them.
//   - bind_test.go: a server gets a device and gives it back.
//   - managed_test.go: the managed mode reaches Nova, and changes only on a free device.
//   - versioncap_test.go: what needs RPC version 1.1.
//   - exclusion_test.go: cards that the host keeps, and devices that exclude each other.
//   - mdev_test.go: servers share a GPU through mediated devices.
//   - erase_test.go: an NVMe drive is erased between tenants, and the erase is certified.
//   - cleanup_test.go: a command cleans a card between tenants.
//   - set_test.go: a server gets several cards as one set.
//   - maintenance_test.go: an operator disables a device, and drains, renames and removes a host.
//   - health_test.go: an operator finds a problem and follows its remedy.
//   - hardware_test.go: cards get new addresses, fail and are replaced.
//   - restore_test.go: servers get their devices back after a database restore or a failed evacuation.
//
// These are the only simulated clouds that "make test" runs, so add a test only for a new feature. Variants, faults and
// races belong in the packages below test/system, which "make system" runs. Packages testcloud and scene are the rig.
package tour
