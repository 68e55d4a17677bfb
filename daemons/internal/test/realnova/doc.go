// Package realnova tests the Go daemons under a real Nova: nova-api, nova-scheduler, nova-conductor and two
// nova-computes, with real Keystone, Placement, RabbitMQ and MariaDB. Glance, Neutron, the hypervisor and the devices
// are simulated. The cases of the add-on run Nova's libvirt driver on an imitated libvirt, and the others its fake driver.
// TestInteropNeutron repeats the cases for ports on a second stack, which has a real Neutron.
//
// The tests print the release of the chroot's Nova, and expect its behaviour, which release_test.go describes.
// "make interop NOVA=sid" selects the Nova of another Debian suite.
//
// The cases of a test share one stack. Each compares Nova's servers, the ARQs, Placement and the contents of the drives
// with its expectations, and must leave every device free. "make interop" runs them all. To run one case in the environment
// that .ci/interop sets up, pass go test a pattern such as "-run InteropNova/FailedEvacuation/SpawnFails".
// The test flag -logs saves the logs of all services, and -seed selects another random sequence.
//
// TestWholeChain, which "make chain" runs, has the same control plane. Its only compute host is emulated by QEMU, and runs
// real nova-compute, libvirt and guests.
package realnova
