// Package hardware decides what is wrong with the PCI functions of a host. It does no I/O of its own.
//
// Before each report, the agent sends an [Inspection]: what is on the bus now. The conductor compares it with the stored
// devices and the previous [Record], and stores the result. What must outlast a restart of the agent, such as a lost card,
// is therefore decided on the conductor. Both types are exchanged and stored as JSON.
package hardware
