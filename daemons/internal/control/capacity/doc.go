// Package capacity writes the inventories of resource providers to Placement. No other package of the daemons does.
//
// [reconcile.Assess] decides what to write. A caller changes the rows first, and then asks the [Writer] to bring
// Placement into line with them.
//
// # Order
//
// A unit becomes bindable no later than it becomes schedulable. A writer that publishes a deployable first records its units
// as withheld, then publishes it, and then releases the units like any others whose cause has ended.
//
// # Concurrency
//
// Any number of processes may write at once. Each write obeys three rules:
//
//   - The provider is read before the rows, and written with the generation of that reading. A write that is based on
//     outdated rows therefore fails, and starts again.
//   - The reserved units are recorded in the database before they are written, so that a crash cannot make them look
//     like an operator's.
//   - The rows are read again after a write. Another process may have relied on a reservation that the write removed.
//
// A withdrawn deployable belongs to the holder of its [reconcile.Claim]. Other writers only reserve all of its units, and
// only in states that end with another withdrawal.
package capacity
