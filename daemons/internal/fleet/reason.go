package fleet

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/internal/shellword"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
)

// Reason explains a problem, or why units are unschedulable.
type Reason struct {
	Code   Code   `json:"code"`
	Detail string `json:"detail"`
	Remedy string `json:"remedy,omitempty"` // empty if the condition ends by itself; commands are in backquotes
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
	// no loss. The problem ends when the card returns, or with `device acknowledge`.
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

const auditRemedy = "run `cyborg-manage audit`"

// formatCommand returns a cyborg-manage command that is safe to paste into a shell.
func formatCommand(command, argument string, flags ...string) string {
	return "`cyborg-manage " + strings.Join(append([]string{command, shellword.Quote(argument)}, flags...), " ") + "`"
}

// guestReason describes a function that a guest has without an ARQ.
func guestReason(b *reconcile.Blocker, isUncertain bool) Reason {
	guest := shellword.Quote(cmp.Or(b.Guest.Name, b.Instance))
	detail := fmt.Sprintf("libvirt guest %s (instance %s) has %s without an ARQ", guest, b.Instance, b.Address)
	if b.Conflict != pci.ConflictFunction {
		detail += " (" + string(b.Conflict) + ")"
	}
	if isUncertain {
		return Reason{
			CodeGuest, detail + ", unless its definition has outdated PCI addresses",
			"if Nova shows the server on this host, run `cyborg-manage audit --ask-hosts`, and hard-reboot the server once it has its ARQs, " +
				"which rewrites the definition; otherwise stop the guest and run `virsh undefine --keep-nvram " + guest + "` on the host",
		}
	}
	return Reason{
		CodeGuest, detail,
		"if Nova shows the server on this host, run `cyborg-manage audit --ask-hosts`; to remove an unwanted guest, " +
			"run `virsh destroy " + guest + "` and `virsh undefine --keep-nvram " + guest + "` on the host",
	}
}

func staleReason(host string) Reason {
	return Reason{
		CodeStale, "the agent has stopped reporting",
		"check cyborg-agent on the host; remove a decommissioned host with " + formatCommand("host forget", host),
	}
}

func overdueReason() Reason {
	return Reason{CodeReportOverdue, "no report was recorded for five periods", "check the conductors, the message bus and cyborg-agent on the host"}
}

// describeReport returns the problems that the conductor found in a host's report.
func describeReport(host string, report store.ReportSummary) []Problem {
	problems := []Problem{}
	if report.Error != "" {
		problems = append(problems, Problem{Host: host, Reason: Reason{
			CodeReportFailed, "the last report failed: " + report.Error, "see the conductor's log; the agent retries every period",
		}})
	}
	for _, p := range report.Problems {
		meaning, remedy := adviseOn(p.Reason, host)
		if subject := strings.TrimSpace(cmp.Or(p.Handle, p.Deployable) + " " + p.Field); subject != "" {
			meaning += " (" + subject + ")"
		}
		if p.Stored != "" || p.Reported != "" {
			meaning += fmt.Sprintf(": stored %q, reported %q", p.Stored, p.Reported)
		}
		if p.Detail != "" {
			meaning += ": " + p.Detail
		}
		problems = append(problems, Problem{host, AddressOf(p.Device), Reason{Code(p.Reason), meaning, remedy}})
	}
	if report.Omitted > 0 {
		problems = append(problems, Problem{Host: host, Reason: Reason{
			CodeMoreProblems, fmt.Sprintf("further problems of the last report: %d", report.Omitted), "run " + formatCommand("host plan", host),
		}})
	}
	return problems
}

func adviseOn(reason reconcile.ProblemReason, host string) (meaning, remedy string) {
	switch reason {
	case reconcile.ReasonMissing, reconcile.ReasonAllocated:
		return "the device is in use but no longer reported", "restore the device or its device_spec entry, or delete or shelve its instance, which erases its NVMe drives"
	case reconcile.ReasonDisabled:
		return "the disabled device is no longer reported", "restore the device, or enable it so that the next report removes it"
	case reconcile.ReasonSetIncomplete:
		return "a set is incomplete", "restore the missing function, or correct set and set_size; cyborg-agent explain on the host shows the members"
	case reconcile.ReasonSetWaiting:
		return "a change of sets is not applied yet", "wait until the devices are free and enabled, or undo the change of device_spec"
	case reconcile.ReasonFaulty:
		return "the agent cannot read the device", "check the device and the kernel log on the host"
	case reconcile.ReasonTypeHeld, reconcile.ReasonCardHeld, reconcile.ReasonHandleHeld, reconcile.ReasonClassHeld, reconcile.ReasonManaged:
		return "a change of the device was not applied", "undo the change on the host, or delete or shelve the device's instance, which erases its NVMe drives"
	case reconcile.ReasonDuplicate, reconcile.ReasonNameTaken, reconcile.ReasonFunctionTaken:
		return "two devices claim the same name or PCI function", "check that host names are unique and that only one driver selects the device"
	case reconcile.ReasonUnreachable, reconcile.ReasonRefused:
		return "Placement was not updated", "check Placement and the conductor's [placement] options; the next report retries"
	case reconcile.ReasonOrphan, reconcile.ReasonForeign, reconcile.ReasonTwins:
		return "the stored rows or providers are inconsistent", auditRemedy
	}
	return "the conductor cannot apply part of the report", "run " + formatCommand("host plan", host) + " and see the conductor's log"
}
