package pool

import (
	"context"
	"fmt"

	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/pci"
)

// Ledger is the authority on the state of each device. Every method must be atomic with respect to assignments, safe to
// repeat and safe for concurrent use. A definite refusal is a [*RefusedError]; after any other error the outcome is
// unknown and the call is retried.
type Ledger interface {
	// State returns the current state of a device.
	State(ctx context.Context, device string) (nvme.State, error)
	// Begin moves a pending device to the cleaning state and leases the device to an erase attempt. The manager repeats
	// the call every 30 seconds to renew the lease. A ledger is allowed to refuse indefinitely. The drive then stays
	// untouched and is not marked as failed.
	Begin(ctx context.Context, device, attempt string) error
	// Finish ends an attempt with the outcome [nvme.Available] or [nvme.Failed].
	Finish(ctx context.Context, device, attempt string, outcome nvme.State, reason string) error
	// Postpone moves a device back to [nvme.PendingCleaning]. It is called only if the erase attempt has not written to
	// the device.
	Postpone(ctx context.Context, device, attempt string) error
	// MarkDirty moves an available device to [nvme.PendingCleaning]. It refuses a device that has an owner.
	MarkDirty(ctx context.Context, device, reason string) error
}

// Archive is an optional interface of a [Ledger] that keeps copies of drive state and erase records off the host. Its
// methods must be safe to repeat, and return [errors.ErrUnsupported] while the archive does not exist.
type Archive interface {
	// SaveState stores an opaque string, which later snapshots return in [Entry.SavedState].
	SaveState(ctx context.Context, device, state string) error
	// Withdraw performs MarkDirty and SaveState atomically.
	Withdraw(ctx context.Context, device, reason, state string) error
	// AddRecord stores one line of records.jsonl verbatim. The device may no longer exist. It is "" for the restart
	// of a chain; see [Record.LostLine].
	AddRecord(ctx context.Context, device, line string) error
}

// Snapshot is the ledger's content for one host.
type Snapshot struct {
	Entries map[pci.Address]Entry
	Archive ArchiveStatus
}

// ArchiveStatus says whether a [Snapshot] includes the data of an [Archive].
type ArchiveStatus int

// The values of [ArchiveStatus].
const (
	ArchiveAbsent      ArchiveStatus = iota // there is no archive
	ArchiveIncluded                         // the entries carry the archive's data
	ArchiveUnreachable                      // the archive could not be read; work that needs its data is postponed
	ArchiveFailing                          // the archive has long been unreachable; only unavailable drives whose state is lost still wait
)

// Entry is the ledger's data on the device at one address.
type Entry struct {
	Device string // the ledger's identifier for the device
	State  nvme.State
	Drive  Drive // identity copied from the most recent [Candidate]
	// Owner is the current or last owner, if known.
	Owner Owner
	// Binding identifies the assignment to Owner and is never reused. It is [NeverBound] if there is no owner to name,
	// and "" if unknown. It lets the host recognize a past owner in a ledger that was restored from a backup.
	Binding string
	// Consent is the last decision of an operator about the device.
	Consent Consent
	// HasOwner is true while the device has an owner. Such a device is never erased, regardless of State.
	HasOwner bool
	// Held is true if the device's state is not available, or if the device is reserved in another way.
	Held bool
	// Withdrawn is the stored value of [Candidate.Withdrawn].
	Withdrawn bool
	// ManagedBy names the other component that registered the device, if any. The manager does not touch such a device.
	ManagedBy string
	// SavedState and LastRecord come from the [Archive].
	SavedState, LastRecord string
}

// NeverBound is the [Entry.Binding] of a device that has had no owner, or whose next assignment is not complete.
const NeverBound = "never"

// Candidate is a drive that belongs in the ledger. The caller adds each new candidate to the ledger as
// [nvme.PendingCleaning]. The caller also removes the entries of all other drives, except entries with [Entry.Held]
// set.
type Candidate struct {
	Decision pci.Decision
	Drive    Drive
	// Capabilities is zero until the drive has been examined on the host.
	Capabilities nvme.EraseCapabilities
	// Withdrawn is true for a drive that waits for adoption. A ledger that stores the flag protects the drive's data even
	// if the state directory is lost.
	Withdrawn bool
	// IsDistinct is true if an operator has declared that other drives have the same serial number.
	IsDistinct bool
}

// RefusedError means that a request is not allowed in the device's current state. Nothing was changed.
type RefusedError struct {
	Device string
	State  nvme.State // "" if the device is not in the ledger
	Reason string
}

func (e *RefusedError) Error() string { return fmt.Sprintf("drive %s: %s", e.Device, e.Reason) }

// needsErase reports whether a drive in state s waits for an erase or is being erased.
func needsErase(s nvme.State) bool { return s == nvme.PendingCleaning || s == nvme.Cleaning }
