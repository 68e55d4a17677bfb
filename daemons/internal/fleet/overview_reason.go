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
	CodeGuest            Code = "guest_without_arq"
)

// The problems of hosts and cards. [ListKinds] gives their meanings.
const (
	CodeReportFailed   Code = "report_failed"
	CodeReportOverdue  Code = "report_overdue"
	CodeMachineChanged Code = "machine_changed"
	CodeMachineRefused Code = "machine_refused"
	CodeNameDisputed   Code = "name_disputed"
	CodeMoreProblems   Code = "more_problems"
	CodeEraseOverdue   Code = "erase_overdue"
	CodeDrive          Code = "drive"
	CodeMismatch       Code = "placement_mismatch"
	CodeLost           Code = "card_lost"
	CodeLinkNarrow     Code = "link_narrow"
	CodeVFsMissing     Code = "vfs_missing"
	CodePCIErrors      Code = "pci_errors"
	CodeShared         Code = "handle_shared"
	CodeRestoreRefused Code = "restore_refused"
)

// The problems that make builds fail.
const (
	CodeAgentCap      Code = "agent_cap_too_low" // [store.ReasonAgentCap]
	CodeBindsFail     Code = "binds_failing"
	CodeHostBindsFail Code = "host_binds_failing"
)

// The causes of providers that a profile cannot use.
const (
	CodeInUse    Code = "in_use"
	CodeTooSmall Code = "too_small"
)

// guestReason describes a device that a guest has without an ARQ.
func guestReason(b *reconcile.Blocker, device string, isUncertain bool) Reason {
	guest := cmp.Or(b.Guest.Name, b.Instance)
	detail := fmt.Sprintf("libvirt guest %s (instance %s) has %s without an ARQ", shellword.Quote(guest), b.Instance, device)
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
