// Package pciids reads the names of PCI devices and classes from the system's pci.ids, as lspci prints them.
//
//	names, err := pciids.System().Find(devices)
//	text := names.Device("10de", "1eb8") // NVIDIA Corporation TU104GL [Tesla T4]
//
// The file is read on every lookup, so an update needs no restart. Only the requested device names are kept in memory.
package pciids
