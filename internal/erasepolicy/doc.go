// Package erasepolicy decides whether a device may be erased. It does no I/O.
//
// An erase needs the permission of both sides, because either side can lose its records or be restored from a backup:
//
//  1. The host decides with [DecideOnHost], from its own record of the device. If the result is to erase, it asks the
//     conductor for a lease and names the owners that it has recorded.
//  2. The conductor decides with [DecideOnConductor], from the database, Placement and Nova.
//
// The holder of a device is the instance whose ARQ is bound to it now. An owner is an instance whose data may be on the
// device, until an erase. Missing evidence never permits an erase, and neither does a stored state alone.
//
// [FindGap] decides whether a card that has been cleaned still counts as clean.
package erasepolicy
