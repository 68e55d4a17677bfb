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
// operator must identify it. Unprotected cards of one model are interchangeable, and the conductor pairs them itself.
//
// After a boot without a census, nothing shows whether a server was bound before or after the move, so all moved cards of a
// held or disabled card's model are ambiguous. Drives with stored serial numbers are exempt. The same applies if a card
// turns up at another port after a boot that hid its serial number.
//
// An absent function stays in the register while it matters, so that it is recognized when it returns. If another function
// takes its address meanwhile, it is parked: it moves to a placeholder address at which nothing can be attached.
//
// [Register.Vacate] also parks a held device whose address has new hardware. That hardware becomes the successor: a device
// of its own, which is promised to the holder. A [Declaration] is the only evidence of a new card without a serial number.
// A [Retirement] deletes the devices of hardware that is gone or excluded.
//
// # Retirement
//
// [RetirementFacts.Plan] decides what "device retire" removes, from the last census, inspection and report. One transaction
// deletes the devices and their problems. No agent takes part: hardware that returns, and the healthy members of a set,
// become new devices, which start as pending_cleaning.
//
// The host's register keeps what must outlast the rows, and the store applies it when it inserts a device: whether a
// function was disabled or had a cleanup, and a drive's device UUID. The same drive gets that UUID back, and with it the
// bind history and the saved state. Another drive at its address gets a derived UUID. The register also names the vacated
// providers, so that a report empties them if the command could not.
//
// A census deletes a phantom in the same way: a device that was stored for a candidate and awaits its cleanup, once the card
// turns out to be another device's. It keeps one that is disabled or has an unerased holder.
//
// # Machines
//
// Two machines can report under one host name, for example after a configuration was copied. These terms concern machines,
// whereas package store also uses them for servers and deployables:
//
//   - The holder is the boot of a machine that has the name. The [Tenure] records it.
//   - A [Claim] is a call under the name, with the facts on which [Tenure.Decide] rules.
//   - A [Rival] is a boot that is known to be of another machine than the holder.
//   - A dispute begins when a boot reports again after another has superseded it, so that both have acted under the name.
//     All devices of the host are withheld until an operator hands the name over to one machine.
//
// # Files
//
// A file's name begins with its subject:
//
//   - inspection: the health of functions, and the conductor's record of it.
//   - census: the agent's evidence of each function's identity.
//   - register: the remembered identities, and their mismatches and moves.
//   - follow: the comparison of a census with the register.
//   - guest: guests' definitions, and how they differ from the ARQs.
//   - mdev: the room for mediated devices, and their removal.
//   - machine: the machines that use one host name.
//   - repair: declaring, replacing and retiring hardware.
//   - cleanup, checkin, address, facts: other values that agents and conductors exchange.
package hardware
