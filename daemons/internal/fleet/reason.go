package fleet

import (
	"cmp"
	"fmt"

	"github.com/go-cyborg/cyborg/daemons/internal/remedy"
	"github.com/go-cyborg/cyborg/daemons/internal/shellword"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
)

// Reason explains a problem, or why units are unschedulable.
type Reason struct {
	Code   Code   `json:"code"`
	Detail string `json:"detail"`
	// Remedy is the text of Ways, with commands in backquotes. Both are empty if the condition ends by itself.
	Remedy string      `json:"remedy,omitempty"`
	Ways   remedy.Ways `json:"remedies,omitempty"`
}

func newReason(code Code, detail string, ways remedy.Ways) Reason {
	return Reason{Code: code, Detail: detail, Remedy: ways.String(), Ways: ways}
}

// IsSameReason reports whether two reasons read the same.
func (r Reason) IsSameReason(other Reason) bool {
	return r.Code == other.Code && r.Detail == other.Detail && r.Remedy == other.Remedy
}

// Code identifies a kind of [Reason]. The problems of a report use the values of [reconcile.ProblemReason].
type Code string

// The causes that this package refers to. The other values of [reconcile.CauseCode] are codes too.
const (
	CodeStale            Code = "stale"
	CodeErasePending     Code = "erase_pending"
	CodeEraseWaiting     Code = "erase_waiting"
	CodeErasing          Code = "erasing"
	CodeEraseFailed      Code = "erase_failed"
	CodeOperation        Code = "operation"
	CodeOperationUnknown Code = "operation_unknown"
	CodeWithdrawn        Code = "withdrawn"
	CodeWithheld         Code = "withheld"
	CodeGuest            Code = "guest_without_arq"
	CodeLeaked           Code = "handle_leaked"
)

// The problems of hosts and cards. docs/operator/reference/findings.md is generated from the comments.
const (
	// CodeReportFailed means that the conductor could not process the last report.
	CodeReportFailed Code = "report_failed"
	// CodeReportOverdue means that no report was recorded for five periods, but the host is not marked stale.
	CodeReportOverdue Code = "report_overdue"
	// CodeMachineRefused means that a second machine reports under the host's name, and changes nothing. The problem ends five
	// periods after its last attempt, or with `host hand-over`.
	CodeMachineRefused Code = "machine_refused"
	// CodeNameDisputed means that two machines have acted under the host's name. All its devices are withheld until `host hand-over`.
	CodeNameDisputed Code = "name_disputed"
	// CodeMoreProblems means that the report had more problems than are stored; `host plan` lists most of them.
	CodeMoreProblems Code = "more_problems"
	// CodeEraseOverdue means that an erase has been pending for over an hour.
	CodeEraseOverdue Code = "erase_overdue"
	// CodeDrive means that the agent refuses a drive, or its erase waits or has stalled (`host show` only).
	CodeDrive Code = "drive"
	// CodeMismatch means that Placement and the database count different free units (`host show` only).
	CodeMismatch Code = "placement_mismatch"
	// CodeLost means that the card of a stored device is absent or does not answer. Changing a rule or the number of VFs is
	// no loss. The problem ends when the card returns, or with `device retire`.
	CodeLost Code = "card_lost"
	// CodePCIErrors means that the uncorrectable AER errors of a card, or of a port above it, have grown since its first report. The card
	// stays schedulable. The problem ends with `device acknowledge`, a boot or a hot-plug.
	CodePCIErrors Code = "pci_errors"
)

// The causes of providers that a profile cannot use.
const (
	CodeInUse    Code = "in_use"
	CodeTooSmall Code = "too_small"
)

// isProblem reports whether a device's reason needs an operator. A stale host is one problem, not one per device.
func (c Code) isProblem() bool {
	switch c {
	case CodeEraseWaiting, CodeEraseFailed, CodeOperationUnknown, CodeWithdrawn, CodeWithheld, CodeLeaked, CodeGuest:
		return true
	}
	return false
}

// guestReason describes a function that a guest has without an ARQ.
func guestReason(b *reconcile.Blocker, isUncertain bool) Reason {
	guest := cmp.Or(b.Guest.Name, b.Instance)
	detail := fmt.Sprintf("libvirt guest %s (instance %s) has %s without an ARQ", shellword.Quote(guest), b.Instance, b.Address)
	if b.Conflict != pci.ConflictFunction {
		detail += " (" + string(b.Conflict) + ")"
	}
	if isUncertain {
		detail += ", unless its definition has outdated PCI addresses"
	}
	return newReason(CodeGuest, detail, adviseOnGuest(guest, b.Instance, isUncertain))
}

func staleReason(host string) Reason {
	ways := append(adviseStartingAgent("and check that it reaches the message bus"), adviseForgetting(remedy.HostIsGone, host))
	return newReason(CodeStale, "the agent has stopped reporting", ways)
}

func overdueReason() Reason {
	check := remedy.Do(remedy.StartAgent, "check the conductors, the message bus and cyborg-agent on the host")
	return newReason(CodeReportOverdue, "no report was recorded for five periods", remedy.Only(check))
}
