package hardware

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/internal/cardserial"
	"github.com/go-cyborg/cyborg/internal/digesttext"
	"github.com/go-cyborg/cyborg/reconcile"
)

// Board is what the firmware says about a mainboard. An empty field is unreadable. Many boards can have equal values, so
// only a difference is evidence by itself.
type Board struct {
	UUID   string `json:"uuid,omitempty"` // in lower case
	Serial string `json:"board_serial,omitempty"`
}

// differsFrom reports whether the evidence shows two boards.
func (b Board) differsFrom(other Board) bool {
	hasOtherUUID := areKnownAndUnequal(b.UUID, other.UUID) && swapByteOrder(b.UUID) != other.UUID
	return hasOtherUUID || areKnownAndUnequal(b.Serial, other.Serial)
}

// completeWith fills the unreadable fields from an earlier reading.
func (b Board) completeWith(earlier Board) Board {
	return Board{UUID: cmp.Or(b.UUID, earlier.UUID), Serial: cmp.Or(b.Serial, earlier.Serial)}
}

func areKnownAndUnequal(a, b string) bool { return a != "" && b != "" && a != b }

// swapByteOrder reverses the first three fields of a UUID. Linux reads them as little-endian from SMBIOS 2.6 on, so a firmware
// update can change their order.
func swapByteOrder(uuid string) string {
	fields := strings.Split(uuid, "-")
	for i := range min(3, len(fields)) {
		field, err := hex.DecodeString(fields[i])
		if err != nil {
			return uuid
		}
		slices.Reverse(field)
		fields[i] = hex.EncodeToString(field)
	}

	return strings.Join(fields, "-")
}

// Machine is one boot of a machine, as its agent sees it.
type Machine struct {
	Board
	BootID string `json:"boot_id,omitempty"` // empty if unreadable
	// NodeName is the kernel's host name. It helps an operator to find the machine, and is no evidence.
	NodeName string `json:"node_name,omitempty"`
}

// ID returns the word by which an operator names the machine. It is empty if the machine offers nothing.
func (m Machine) ID() string { return cmp.Or(m.BootID, m.UUID, m.Serial) }

// Digest summarizes all fields.
func (m Machine) Digest() string {
	sum := sha256.Sum256(digesttext.Format("%q %q %q %q", m.UUID, m.Serial, m.BootID, m.NodeName))
	return hex.EncodeToString(sum[:])
}

// String describes the machine for an operator.
func (m Machine) String() string {
	evidence := "boot ID " + cmp.Or(m.BootID, "unknown") + ", DMI UUID " + cmp.Or(m.UUID, "unknown")
	if m.Serial != "" {
		evidence += ", board " + m.Serial
	}
	return strings.TrimSpace("machine "+m.NodeName) + " (" + evidence + ")"
}

// isSameBoot also compares the boards, because the clones of a running virtual machine share a boot ID.
func (m Machine) isSameBoot(other Machine) bool {
	return m.BootID == other.BootID && !m.differsFrom(other.Board)
}

// Sender says which machine makes a call, and under which host name. It accompanies every call of an agent.
type Sender struct {
	Host    string  `json:"host"`
	Machine Machine `json:"machine"`
	// LacksCensus means that the agent has found no device on its bus, so its devices may be invented. Such an agent is checked only
	// under a name that another has claimed.
	LacksCensus bool `json:"no_census,omitempty"`

	// The remaining fields are set in answer to a [ChallengeError].
	Token   string   `json:"token,omitempty"`
	Serials []string `json:"serials,omitempty"` // the result of [Census.ListSerials]
	Guests  []string `json:"guests,omitempty"`  // the UUIDs of the libvirt definitions, in lower case
}

// ChallengeError asks a machine that does not hold its host name to repeat its call with Token. A delayed message cannot.
type ChallengeError struct{ Token string }

func (e *ChallengeError) Error() string {
	return "another machine or boot has reported under this host name; the call must be repeated"
}

// RefusedError means that a machine may not act under a host name.
type RefusedError struct {
	Host string
	// Detail and Remedy are those of the host's problem.
	Detail, Remedy string
}

func (e *RefusedError) Error() string {
	return fmt.Sprintf("the conductor refuses this machine as host %s: %s; %s", e.Host, e.Detail, e.Remedy)
}

// The sources of serial numbers.
const (
	sourceDrive = "drive"
	sourceDSN   = "dsn"
	sourceSysfs = "sysfs"
)

func formatSerial(source, ids, value string) string { return source + " " + ids + " " + value }

// splitSerial divides a result of formatSerial. Only values of one kind, which is their source and IDs, are comparable.
func splitSerial(serial string) (kind, value string) {
	source, rest, _ := strings.Cut(serial, " ")
	ids, value, _ := strings.Cut(rest, " ")
	return source + " " + ids, value
}

// ListSerials returns the serial numbers of the cards and drives. Each includes its source and the function's IDs, so only
// values of one source and model are equal.
func (c *Census) ListSerials() (serials []string) {
	for i := range c.Functions {
		serials = append(serials, c.Functions[i].listSerials()...)
	}
	slices.Sort(serials)
	return slices.Compact(serials)
}

func (e *Entry) listSerials() (serials []string) {
	if e.Parent != nil || e.IsBridge {
		return nil
	}

	add := func(source, value string) {
		if value != "" {
			serials = append(serials, formatSerial(source, e.IDs, value))
		}
	}

	add(sourceDrive, e.DriveSerial)
	if !e.IsDrive { // the drives of one model often share a PCIe serial number
		add(sourceDSN, e.DSN)
		add(sourceSysfs, e.Serial)
	}

	return serials
}

// listProvingSerials returns the serial numbers by which a new mainboard shows that it has the host's hardware: those of its
// drives, and of the cards that have stored devices. Other functions are often built in, with one number on every board.
//
// A card that had left the host proves nothing, and neither does a placeholder or a number that two of its cards share.
func (r Register) listProvingSerials(stored []reconcile.Device) (serials []string) {
	hasDevice := map[Address]bool{}
	for i := range stored {
		for _, a := range ListAddresses(&stored[i]) {
			hasDevice[a] = true
		}
	}

	for _, f := range r.Functions {
		if f.Parent != nil && hasDevice[f.Address] {
			hasDevice[*f.Parent] = true
		}
	}

	bearers := map[string]Address{}
	isShared := map[string]bool{}
	for _, f := range r.Functions {
		card := f.Address
		card.Function = 0

		isRecorded := f.IsDrive || hasDevice[f.Address]
		for _, serial := range f.listSerials() {
			if other, isSeen := bearers[serial]; isSeen && other != card {
				isShared[serial] = true
			}

			bearers[serial] = card
			_, value := splitSerial(serial)
			if isRecorded && !f.WasAbsent && !cardserial.IsPlaceholder(value) {
				serials = append(serials, serial)
			}
		}
	}

	return slices.DeleteFunc(serials, func(serial string) bool { return isShared[serial] })
}

// RecognizesAny reports whether one of a [Sender]'s serial numbers is that of a card or drive of the host.
func (r Register) RecognizesAny(serials []string, stored []reconcile.Device) bool {
	isShown := func(serial string) bool { return slices.Contains(serials, serial) }
	return slices.ContainsFunc(r.listProvingSerials(stored), isShown)
}

// ContradictsAll reports whether a [Sender] has none of the host's cards and drives, but one of the same model with another number.
func (r Register) ContradictsAll(serials []string, stored []reconcile.Device) bool {
	isKindShown := map[string]bool{}
	for _, serial := range serials {
		kind, value := splitSerial(serial)
		if !cardserial.IsPlaceholder(value) {
			isKindShown[kind] = true
		}
	}

	isComparable := func(own string) bool {
		kind, _ := splitSerial(own)
		return isKindShown[kind]
	}

	return !r.RecognizesAny(serials, stored) && slices.ContainsFunc(r.listProvingSerials(stored), isComparable)
}
