package nvme

import "fmt"

// Status is the status field of an NVMe completion as Linux returns it: SC in bits 7:0, SCT 10:8, CRD 12:11, More 13,
// DNR 14. Zero is success (NVM Express Base Specification, "Status Field").
type Status uint16

// Status codes that affect an erase. Compare them with [Status.Code].
const (
	StatusSuccess             Status = 0x000
	StatusInvalidOpcode       Status = 0x001
	StatusInvalidField        Status = 0x002
	StatusTransfer            Status = 0x004
	StatusPowerLoss           Status = 0x005
	StatusInternal            Status = 0x006
	StatusAborted             Status = 0x007
	StatusQueueDeleted        Status = 0x008
	StatusInvalidNamespace    Status = 0x00b
	StatusSequence            Status = 0x00c
	StatusDenied              Status = 0x015
	StatusSanitizeFailed      Status = 0x01c
	StatusSanitizeInProgress  Status = 0x01d
	StatusWriteProtected      Status = 0x020
	StatusInterrupted         Status = 0x021
	StatusTransient           Status = 0x022
	StatusNotReady            Status = 0x024
	StatusNamespaceNotReady   Status = 0x082
	StatusReserved            Status = 0x083
	StatusFormatInProgress    Status = 0x084
	StatusInvalidLogPage      Status = 0x109
	StatusInvalidFormat       Status = 0x10a
	StatusNotSaveable         Status = 0x10d
	StatusNoCapacity          Status = 0x115
	StatusNoIdentifier        Status = 0x116
	StatusAttached            Status = 0x118
	StatusNotAttached         Status = 0x11a
	StatusSelfTest            Status = 0x11d
	StatusFirmwareBusy        Status = 0x11e
	StatusMemoryEnabled       Status = 0x123
	StatusGuardCheck          Status = 0x282
	StatusApplicationTagCheck Status = 0x283
	StatusReferenceTagCheck   Status = 0x284
	StatusLocked              Status = 0x286
	StatusUnwritten           Status = 0x287
	StatusHostPath            Status = 0x370
	StatusAbortedByHost       Status = 0x371
)

const codeMask = 0x7ff

// Code is the status without retry delay, More and DNR, for comparing with the constants.
func (s Status) Code() Status { return s & codeMask }

// Type is the status code type (SCT).
func (s Status) Type() uint8 { return uint8(s >> 8 & 7) }

// DoNotRetry reports the DNR bit: the same command would fail again.
func (s Status) DoNotRetry() bool { return s>>14&1 == 1 }

// Unsupported reports whether a drive rejected an erase command without starting it. In that case, the next erase
// method of the plan can be tried.
func (s Status) Unsupported() bool {
	return s.Code() == StatusInvalidOpcode || s.Code() == StatusInvalidField
}

// Busy reports whether the drive refused a command that it may accept later.
func (s Status) Busy() bool {
	switch s.Code() {
	case StatusInterrupted, StatusTransient, StatusNotReady, StatusNamespaceNotReady, StatusFormatInProgress, StatusSelfTest, StatusFirmwareBusy,
		StatusSanitizeInProgress:
		return true
	}
	return false
}

// isTransient reports whether a retry of the failed command could succeed.
func (s Status) isTransient() bool {
	return !s.DoNotRetry() && (s.Code() == StatusTransfer || s.Code() == StatusInternal || s.Code() == StatusSequence)
}

// isProtectionError reports whether a block failed an end-to-end protection check.
func (s Status) isProtectionError() bool {
	return s.Code() >= StatusGuardCheck && s.Code() <= StatusReferenceTagCheck
}

// Unknown reports whether the command was aborted, so that its effect is unknown.
func (s Status) Unknown() bool {
	switch s.Code() {
	case StatusPowerLoss, StatusAborted, StatusQueueDeleted, StatusHostPath, StatusAbortedByHost:
		return true
	}
	return false
}

// String formats [Status.Code] in hexadecimal, such as "0x01d".
func (s Status) String() string { return fmt.Sprintf("0x%03x", uint16(s.Code())) }

// StatusError reports that the drive completed a command with an error status.
type StatusError struct {
	Opcode uint8
	Status Status
}

// Error returns a message with the opcode and the status.
func (e *StatusError) Error() string {
	return fmt.Sprintf("nvme command 0x%02x ended with status %s (do not retry: %t)", e.Opcode, e.Status, e.Status.DoNotRetry())
}

// UnknownOutcomeError reports that a command may or may not have taken effect, because the host cancelled it (EINTR
// after a controller reset) or lost the controller (ENODEV). Inspect the drive before repeating the command.
type UnknownOutcomeError struct {
	Opcode uint8
	Err    error
}

// Error returns a message with the opcode and the cause.
func (e *UnknownOutcomeError) Error() string {
	return fmt.Sprintf("nvme command 0x%02x: outcome unknown: %v", e.Opcode, e.Err)
}

// Unwrap returns the cause.
func (e *UnknownOutcomeError) Unwrap() error { return e.Err }
