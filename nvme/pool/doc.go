// Package pool manages NVMe drives that pass from one owner to the next and are erased in between.
//
//	drives, err := pool.Open(ctx, pool.Config{
//		DeviceSpec: []pci.OptionValue{{Text: `{"vendor_id": "144d"}`}},
//		Dir:        "/var/lib/example/nvme",
//		Scanner:    sysfs.New("/sys"),
//		Machine:    linuxhost.Machine{},
//		Notify:     publish,
//	})
//	err = drives.Assign(ctx, "0000:5e:00.0", owner)
//	err = drives.Release(ctx, "0000:5e:00.0", owner) // returns at once; the erase runs in the background
//
// # Pool and Manager
//
// A ledger is the authority on each drive's [nvme.State] and owner. A [Pool] keeps its ledger in the state directory and
// needs no other service. A [Manager] runs the same lifecycle against a [Ledger] kept elsewhere, such as a database that
// a scheduler also writes.
//
// # Which data is destroyed
//
// A selected drive is admitted, and then erased, only if it reads as all zeroes, is unchanged since its last erase, was
// adopted by an operator, or [Config.AdoptNonempty] is set. After that it is erased when its owner releases it, when an
// operator asks, and when its firmware changes or a sanitize is found unfinished. A drive that the host uses is never erased.
//
// Each erase ends with a fingerprint of the drive, which is checked in every pass. A free drive that has changed or has
// lost its fingerprint is withdrawn: it is neither assigned nor erased until it is adopted.
//
// # Crashes and concurrency
//
// An attempt is saved before it destroys anything, and the next process resumes it. Each finished attempt adds a [Record].
// One job runs per NVM subsystem at a time, and at most two drives are read in full at once. Only one process can run on a
// state directory.
//
// The package does not prepare a drive for its owner. It binds a drive to the nvme driver when it must send commands, and
// restores the former driver afterwards.
package pool
