package hardware

import (
	"strconv"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
)

func TestUnusualEvidenceOfAMachineGetsItsRuling(t *testing.T) {
	t.Parallel()

	const uuid, swapped = "00112233-4455-6677-8899-aabbccddeeff", "33221100-5544-7766-8899-aabbccddeeff"
	tenure := Tenure{}.Apply(RulingFirst, Claim{Machine: Machine{Board: Board{UUID: uuid, Serial: "B1"}, BootID: "1"}}, time.Time{}, "token")
	for name, c := range map[string]struct {
		machine Machine
		want    Ruling
	}{
		"firmware swaps the byte order": {Machine{Board: Board{UUID: swapped}, BootID: "2"}, RulingReboot},
		"equal UUID, other board":       {Machine{Board: Board{UUID: uuid, Serial: "B2"}, BootID: "2"}, RulingRefusal},
		"clone of a running machine":    {Machine{Board: Board{UUID: "other"}, BootID: "1"}, RulingRefusal},
		"container without root":        {Machine{BootID: "1", NodeName: "container"}, RulingHolder},
		"container without a boot ID":   {Machine{Board: Board{UUID: uuid}}, RulingHolder},
		"other board without a boot ID": {Machine{Board: Board{UUID: "other"}}, RulingRefusal},
	} {
		if got := tenure.Decide(Claim{Machine: c.machine, Token: "token"}); got != c.want {
			t.Errorf("%s: the ruling is %s, want %s", name, got, c.want)
		}
	}
}

func TestManyRebootsAreAdmittedAndKeepTheTenureBounded(t *testing.T) {
	t.Parallel()

	tenure := Register{}.AssumeTenure()
	for boot := range 2 * maxRemembered {
		m := Machine{BootID: strconv.Itoa(boot)}
		ruling := tenure.Decide(Claim{Machine: m, Token: tenure.Term.Token, IsHostInUse: true})
		if !ruling.Admits() {
			t.Fatalf("boot %d gets %s, want it admitted", boot, ruling)
		}
		tenure = tenure.Apply(ruling, Claim{Machine: m}, time.Time{}, m.BootID)
	}

	if len(tenure.Superseded) != maxRemembered {
		t.Errorf("%d boots are remembered, want %d", len(tenure.Superseded), maxRemembered)
	}
}

func TestOnlyAUniqueSerialNumberOfACardOrDriveShowsANewMainboard(t *testing.T) {
	t.Parallel()

	own, other := Address{Bus: 1}, Address{Bus: 2}
	stored := []reconcile.Device{{ControlPath: reconcile.ControlPath{Type: "PCI", Info: pci.CPIDInfo(pci.Address(own))}}}
	card := pci.Identity{IDs: "10de:20b5", Serial: "s"}
	withDSN := pci.Identity{IDs: card.IDs, DSN: "s"}
	drive := pci.Identity{IDs: "144d:a80a", IsDrive: true, DriveSerial: "d"}
	unprogrammed := pci.Identity{IDs: card.IDs, DSN: "01-23-45-67-89-ab-cd-ef", Serial: "0000000000"}
	onlyPrefix := pci.Identity{IDs: card.IDs, DSN: "00-00-00-00-00-2d-b0-48", Serial: "00-00-00-00-00-2d-b0-48"}
	blankDrive := pci.Identity{IDs: drive.IDs, IsDrive: true, DriveSerial: "0123456789ABCDEF"}

	at := func(a Address, id pci.Identity) Registration {
		return Registration{Entry: Entry{Address: a, Identity: id}}
	}

	for name, c := range map[string]struct {
		registered []Registration
		shown      pci.Identity
		want       bool
	}{
		"stored card":             {[]Registration{at(own, card)}, card, true},
		"card with two functions": {[]Registration{at(own, card), at(Address{Bus: 1, Function: 1}, card)}, card, true},
		"parent of a stored VF":   {[]Registration{at(other, card), {Entry: Entry{Address: own, Parent: &other}}}, card, true},
		"boot drive":              {[]Registration{at(other, drive)}, drive, true},
		"built-in function":       {[]Registration{at(other, card)}, card, false},
		"number of two cards":     {[]Registration{at(own, card), at(other, card)}, card, false},
		"card that had left":      {[]Registration{{Entry: at(own, card).Entry, WasAbsent: true}}, card, false},
		"other model":             {[]Registration{at(own, card)}, pci.Identity{IDs: "10de:20b7", Serial: "s"}, false},
		"configuration space":     {[]Registration{at(own, withDSN)}, withDSN, true},
		"other source":            {[]Registration{at(own, card)}, withDSN, false},
		"placeholder":             {[]Registration{at(own, unprogrammed), at(other, blankDrive)}, unprogrammed, false},
		"vendor's prefix":         {[]Registration{at(own, onlyPrefix)}, onlyPrefix, false},
		"placeholder of a drive":  {[]Registration{at(other, blankDrive)}, blankDrive, false},
		"no number":               {[]Registration{at(own, pci.Identity{IDs: card.IDs})}, pci.Identity{IDs: card.IDs}, false},
	} {
		census := Census{Functions: []Entry{{Address: Address{Bus: 9}, Identity: c.shown}}}
		if got := (Register{Functions: c.registered}).RecognizesAny(census.ListSerials(), stored); got != c.want {
			t.Errorf("%s: RecognizesAny() = %t, want %t", name, got, c.want)
		}
	}
}

func TestOnlyAnotherNumberOfTheSameModelContradictsAHost(t *testing.T) {
	t.Parallel()

	drive := func(bus uint8, ids, serial string) Entry {
		return Entry{Address: Address{Bus: bus}, Identity: pci.Identity{IDs: ids, IsDrive: true, DriveSerial: serial}}
	}

	register := Register{Functions: []Registration{{Entry: drive(1, "144d:a80a", "S1")}, {Entry: drive(2, "144d:a80a", "S2")}}}
	for name, c := range map[string]struct {
		shown []Entry
		want  bool
	}{
		"other drives":          {[]Entry{drive(1, "144d:a80a", "S3"), drive(2, "144d:a80a", "S4")}, true},
		"one drive is replaced": {[]Entry{drive(1, "144d:a80a", "S1"), drive(2, "144d:a80a", "S4")}, false},
		"numbers are hidden":    {[]Entry{drive(1, "144d:a80a", ""), drive(3, "8086:0a54", "S5")}, false},
	} {
		census := Census{Functions: c.shown}
		if got := register.ContradictsAll(census.ListSerials(), nil); got != c.want {
			t.Errorf("%s: ContradictsAll() = %t, want %t", name, got, c.want)
		}
	}
}

func TestMachineDigestDoesNotDependOnTheUnicodeVersion(t *testing.T) {
	t.Parallel()

	// Release 9 computes this value with Go 1.26, whose Unicode tables lack U+1FAE9.
	const want = "da51e054e814d7a3337332d94e88590d56c375aba463d14c607cafc5184b1a04"

	machine := Machine{Board: Board{UUID: "u", Serial: "é\U0001fae9"}, BootID: "b", NodeName: "n"}
	if got := machine.Digest(); got != want {
		t.Errorf("the digest is %s, want %s", got, want)
	}
}
