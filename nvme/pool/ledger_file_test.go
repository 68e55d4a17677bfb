package pool

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/pci"
)

// ledgerCall is one call of a [fileLedger]. These tests name an address by its bus.
type ledgerCall func(*fileLedger) error

type ledgerCalls []ledgerCall

type ledgerCase struct {
	calls       ledgerCalls
	wantRefusal string // of the last call
	wantRows    string // bus, serial number, state and last owner of each row
}

func busAddress(bus uint8) string { return pci.Address{Bus: bus}.String() }

// checkLedger starts with drive S1 on bus 1, which a holds, and the free drive S2 on bus 2.
func checkLedger(t *testing.T, c ledgerCase) {
	l := &fileLedger{dir: stateDir(t.TempDir())}
	mustSucceed(t, l.saveLocked(ledgerRows{
		busAddress(1): {Drive: Drive{Serial: "S1"}, State: nvme.Allocated, Owner: ownerNamed("a")},
		busAddress(2): {Drive: Drive{Serial: "S2"}, State: nvme.Available},
	}, nil))

	last := len(c.calls) - 1
	for _, call := range c.calls[:last] {
		mustSucceed(t, call(l))
	}
	refusal := ""
	if err := c.calls[last](l); err != nil {
		wantEqual(t, "the error is a refusal", isError[*RefusedError](err), true)
		refusal = err.Error()
	}
	wantReason(t, refusal, c.wantRefusal)

	reopened := &fileLedger{dir: l.dir}
	mustSucceed(t, reopened.load())
	wantEqual(t, "rows after a restart", describeEntries(reopened.snapshot().Entries), c.wantRows)
}

func describeEntries(entries map[pci.Address]Entry) string {
	var rows []string
	for _, address := range slices.SortedFunc(maps.Keys(entries), pci.Address.Compare) {
		e := entries[address]
		rows = append(rows, fmt.Sprintf("%d %s %s %s", address.Bus, e.Drive.Serial, e.State, cmp.Or(e.Owner.Instance, "-")))
	}
	return strings.Join(rows, ", ")
}

func assigning(bus uint8, owner string) ledgerCall {
	return func(l *fileLedger) error { return l.assign(busAddress(bus), ownerNamed(owner)) }
}

func releasing(bus uint8, owner string) ledgerCall {
	return func(l *fileLedger) error { return l.release(busAddress(bus), ownerNamed(owner), false) }
}

// registering offers the drives on buses 1, 2 and so on.
func registering(serials ...string) ledgerCall {
	var candidates []Candidate
	for _, s := range sightDrives(serials...) {
		candidates = append(candidates, Candidate{Decision: pci.Decision{Device: pci.Device{Address: s.Address}}, Drive: Drive{Serial: s.DriveSerial}})
	}
	return func(l *fileLedger) error { return l.register(candidates) }
}

// following finds the drives on buses 1, 2 and so on.
func following(serials ...string) ledgerCall {
	return func(l *fileLedger) error {
		_, err := l.follow(sightDrives(serials...))
		return err
	}
}

// sightDrives returns the drives on buses 1, 2 and so on. "-" is an empty slot, and "" is a hidden serial number.
func sightDrives(serials ...string) (present []pci.Sighting) {
	var address pci.Address
	for _, serial := range serials {
		address.Bus++
		if serial != "-" {
			present = append(present, pci.Sighting{Address: address, Identity: pci.Identity{IsDrive: true, DriveSerial: serial}})
		}
	}

	return present
}

func TestFileLedgerStoresOnlyTheChangesThatADrivesStateAllows(t *testing.T) {
	t.Parallel()
	const unchanged = "1 S1 allocated a, 2 S2 available -"
	release := releasing(1, "a")
	begin := func(l *fileLedger) error { return l.Begin(t.Context(), busAddress(1), "") }
	forget := func(l *fileLedger) error { return l.forget(busAddress(1)) }
	finish := func(outcome nvme.State) ledgerCall {
		return func(l *fileLedger) error { return l.Finish(t.Context(), busAddress(1), "", outcome, "") }
	}
	releaseData := func(bus uint8) ledgerCall {
		return func(l *fileLedger) error { return l.release(busAddress(bus), ownerNamed("b"), true) }
	}

	runCases(t, map[string]ledgerCase{
		"erase with a renewed lease":   {ledgerCalls{release, begin, begin, finish(nvme.Available)}, "", "1 S1 available a, 2 S2 available -"},
		"failed erase":                 {ledgerCalls{release, begin, finish(nvme.Failed)}, "", "1 S1 error a, 2 S2 available -"},
		"erase of a held drive":        {ledgerCalls{begin}, "allocated", unchanged},
		"erase of a forgotten drive":   {ledgerCalls{release, begin, finish(nvme.Failed), forget, begin}, "not in the ledger", "2 S2 available -"},
		"held drive is forgotten":      {ledgerCalls{forget}, "only a failed drive", unchanged},
		"release by a stranger":        {ledgerCalls{releasing(1, "b")}, "", unchanged},
		"release by an unlisted owner": {ledgerCalls{releaseData(1)}, "", "1 S1 pending_cleaning b, 2 S2 available -"},
		"release of an unlisted drive": {ledgerCalls{releaseData(3)}, "", unchanged},
		"new drive":                    {ledgerCalls{registering("S1", "S2", "S3")}, "", unchanged + ", 3 S3 pending_cleaning -"},
		"all drives are missing":       {ledgerCalls{registering()}, "", "1 S1 allocated a"},
	}, checkLedger)
}

func TestFileLedgerReleasesOnlyTheMovedDriveThatTheOwnerMeans(t *testing.T) {
	t.Parallel()
	shift := following("-", "S1", "S2")
	second := assigning(2, "a")
	neighbor := assigning(2, "b")

	runCases(t, map[string]ledgerCase{
		"former address":       {ledgerCalls{shift, releasing(1, "a")}, "", "2 S1 pending_cleaning a"},
		"unrelated address":    {ledgerCalls{shift, releasing(3, "a")}, "", "2 S1 allocated a"},
		"stranger":             {ledgerCalls{shift, releasing(1, "b")}, "", "2 S1 allocated a"},
		"neighbor has it now":  {ledgerCalls{neighbor, shift, releasing(2, "b")}, "", "2 S1 allocated a, 3 S2 pending_cleaning b"},
		"one of two drives":    {ledgerCalls{second, shift, releasing(1, "a")}, "now listed at", "2 S1 allocated a, 3 S2 allocated a"},
		"repeated, two drives": {ledgerCalls{second, shift, releasing(2, "a"), releasing(2, "a")}, "", "2 S1 pending_cleaning a, 3 S2 allocated a"},
	}, checkLedger)
}

func TestNewDriveAtAFormerAddressGetsItsOwnEntry(t *testing.T) {
	t.Parallel()
	l := &fileLedger{dir: stateDir(t.TempDir())}
	l.rows = ledgerRows{busAddress(1): {Drive: Drive{Serial: "S1"}, State: nvme.Allocated, Owner: ownerNamed("a")}}

	mustSucceed(t, following("S2", "S1")(l))
	mustSucceed(t, registering("S2", "S1")(l))

	moved := l.snapshot().Entries[pci.Address{Bus: 2}]
	wantEqual(t, "device of the moved drive", moved.Device, busAddress(1))
	wantEqual(t, "the moved drive has an owner", moved.HasOwner, true)

	added := l.snapshot().Entries[pci.Address{Bus: 1}]
	wantEqual(t, "device of the new drive", added.Device, busAddress(1)+"#2")
	wantEqual(t, "binding of the new drive", added.Binding, NeverBound)
	wantEqual(t, "the new drive is held", added.Held, true)
}

func TestFileLedgerWithoutPositionsNoticesAShiftByItsFreeDrive(t *testing.T) {
	t.Parallel()
	l := &fileLedger{dir: stateDir(t.TempDir())}
	l.rows = ledgerRows{
		busAddress(1): {Drive: Drive{Serial: "S1"}, State: nvme.Available},
		busAddress(2): {Drive: Drive{Serial: "S2"}, State: nvme.Allocated},
	}

	outcome, err := l.follow(sightDrives("-", "", ""))

	mustSucceed(t, err)
	wantEqual(t, "held drives in doubt", len(outcome.Missing), 1)
}

func TestPassThatChangesNothingNeedsNoWritableLedger(t *testing.T) {
	t.Parallel()
	l := &fileLedger{dir: stateDir(t.TempDir())}
	mustSucceed(t, registering("S1")(l))
	mustSucceed(t, os.Remove(l.dir.file(ledgerFile)))
	mustSucceed(t, os.Mkdir(l.dir.file(ledgerFile), 0o700))

	mustSucceed(t, registering("S1")(l))

	if err := registering("S1", "S2")(l); err == nil {
		t.Error("a new drive was registered, want an error from the unwritable ledger")
	}
}

func TestFileLedgerIsCreatedOnlyInANewStateDirectory(t *testing.T) {
	t.Parallel()
	stored := func(content string) fact {
		return func(r *observationRig) {
			mustSucceed(r.t, os.WriteFile(r.manager.dir.file(ledgerFile), []byte(content), 0o600))
		}
	}

	runCases(t, map[string]observationCase[bool]{
		"new directory":  {nil, true},
		"lost ledger":    {facts{recordedAt(ownAddress, erasedOn(5))}, false},
		"damaged ledger": {facts{stored("{")}, false},
		"newer format":   {facts{stored(`{"version": 2}`)}, false},
	}, func(t *testing.T, c observationCase[bool]) {
		l := &fileLedger{dir: newObservationRig(t, c.facts...).manager.dir}
		wantEqual(t, "opens", l.load() == nil, c.want)
	})
}

func TestBindingDoesNotDependOnTheUnicodeVersion(t *testing.T) {
	t.Parallel()

	// Release 9 computes this value with Go 1.26, whose Unicode tables lack U+1FAE9.
	const want = "030a25b63c812043"

	row := ledgerRow{Owner: Owner{Instance: "é\U0001fae9", Project: "p", ARQ: "a"}}
	if got := row.binding(); got != want {
		t.Errorf("the binding is %s, want %s", got, want)
	}
}
