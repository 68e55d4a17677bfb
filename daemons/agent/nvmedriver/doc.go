// Package nvmedriver is the agent's driver for NVMe drives. It reports whole drives to the conductor and erases them
// between guests.
//
//	guests := agent.NewGuestDirectory("/etc/libvirt/qemu") // also pass it as agent.Config.Guests
//	driver, err := nvmedriver.New(nvmedriver.Config{
//		Host:       "compute-1",                                        // prefix of resource provider names
//		DeviceSpec: []pci.OptionValue{{Text: `{"vendor_id": "144d"}`}}, // selects drives and their erase method
//		Folder:     "/var/lib/cyborg/nvme",
//		Cleanups:   conductor.Cleanups(),
//		Records:    conductor.DriveRecords(),
//		Owners:     conductor.OwnerChecks(),
//		FindGuest:  guests.FindGuest,
//	})
//
// The package is an adapter. Package [pool] decides which drives are admitted, withdrawn and erased; the conductor serves
// as its [pool.Ledger] and [pool.Archive]. Only one agent can run on a state directory.
package nvmedriver
