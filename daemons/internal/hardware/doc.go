// Package hardware decides what is wrong with the PCI functions of a host. It does no I/O of its own.
//
// Before each report, the agent sends an [Inspection]: what is on the bus now. The conductor compares it with the stored
// devices and the previous [Record], and stores the result. What must outlast a restart of the agent, such as a lost card,
// is therefore decided on the conductor. Both types are exchanged and stored as JSON.
//
// # Identity
//
// Devices are stored by PCI address, but a boot can give that address to another card. The agent therefore sends a [Census],
// which lists the evidence of each function's identity. The conductor remembers that evidence in the host's [Register].
// [Register.Follow] compares the two, moves the stored devices to their cards, and marks each address that it cannot trust
// with a [Mismatch].
//
// A function is protected if confusing it with another would do harm: its device is held, awaits cleanup or is disabled, or
// other rules may apply to it now. A virtual function also protects its card. If a protected function is ambiguous, an
// operator must identify it. Unprotected cards of one model are interchangeable.
//
// An absent function stays in the register while it matters, so that it is recognized when it returns. If another function
// takes its address meanwhile, it is parked: it moves to a placeholder address at which nothing can be attached.
package hardware
