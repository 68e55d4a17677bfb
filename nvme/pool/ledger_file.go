package pool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"reflect"
	"sync"

	"github.com/go-cyborg/cyborg/internal/digesttext"
	"github.com/go-cyborg/cyborg/internal/roster"
	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/pci"
)

// ledgerVersion is the format of ledger.json.
const ledgerVersion = 1

// fileLedger is the [Ledger] of a [Pool]. It keeps its rows by address. Leases are unnecessary, because only one
// process can lock the directory, and that process runs one job per drive.
type fileLedger struct {
	dir stateDir

	mu        sync.Mutex
	rows      ledgerRows
	functions roster.Roster
}

type ledgerContent struct {
	Version int        `json:"version"`
	Drives  ledgerRows `json:"drives"`
	// Functions holds the evidence by which the drives are recognized. Earlier releases ignore and drop it.
	Functions roster.Roster `json:"functions,omitempty"`
}

type ledgerRows map[string]ledgerRow

type ledgerRow struct {
	Drive
	State     nvme.State `json:"state"`
	Owner     Owner      `json:"owner,omitzero"`
	Withdrawn bool       `json:"withdrawn,omitempty"`
	// Device is the row's [Entry.Device], which a move does not change. If it is "", the address serves.
	Device string `json:"device,omitempty"`
	// FormerAddresses lists the addresses that the drive has left since Owner got it.
	FormerAddresses []string `json:"former_addresses,omitempty"`
}

// binding returns the row's [Entry.Binding]. Each assignment has a different owner.
func (r ledgerRow) binding() string {
	if r.Owner == (Owner{}) {
		return NeverBound
	}
	return HashLine(digesttext.Format("%q", r.Owner))[:16]
}

// load reads the ledger, or creates it in a new state directory.
func (l *fileLedger) load() error {
	path := l.dir.file(ledgerFile)
	var content ledgerContent
	switch err := readJSON(path, &content); {
	case errors.Is(err, fs.ErrNotExist) && len(l.dir.locations()) == 0:
		return writeJSON(path, ledgerContent{Version: ledgerVersion})
	case err != nil:
		return fmt.Errorf("the owners of the drives are unknown; restore the ledger or use an empty state directory: %w", err)
	case content.Version != ledgerVersion:
		return fmt.Errorf("%s has version %d; this release reads version %d", path, content.Version, ledgerVersion)
	}

	l.rows = content.Drives
	l.functions = content.Functions
	return nil
}

// update applies change to a copy of the rows. The copy replaces the rows once it has been written to disk.
func (l *fileLedger) update(change func(ledgerRows) error) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	rows := ledgerRows{}
	maps.Copy(rows, l.rows)

	if err := change(rows); err != nil {
		return err
	}

	return l.saveLocked(rows, l.functions)
}

func (l *fileLedger) saveLocked(rows ledgerRows, functions roster.Roster) error {
	areRowsEqual := maps.EqualFunc(rows, l.rows, func(a, b ledgerRow) bool { return reflect.DeepEqual(a, b) })
	if areRowsEqual && reflect.DeepEqual(functions, l.functions) {
		return nil
	}

	if err := writeJSON(l.dir.file(ledgerFile), ledgerContent{ledgerVersion, rows, functions}); err != nil {
		return err
	}

	l.rows = rows
	l.functions = functions
	return nil
}

func (l *fileLedger) snapshot() Snapshot {
	l.mu.Lock()
	defer l.mu.Unlock()

	entries := map[pci.Address]Entry{}
	for text, row := range l.rows {
		if address, err := pci.ParseAddress(text); err == nil {
			entries[address] = Entry{
				Device:    cmp.Or(row.Device, text),
				State:     row.State,
				Drive:     row.Drive,
				Owner:     row.Owner,
				Binding:   row.binding(),
				Withdrawn: row.Withdrawn,
				HasOwner:  row.State == nvme.Allocated,
				Held:      row.State != nvme.Available,
			}
		}
	}

	return Snapshot{Entries: entries}
}

// register adds new candidates as pending, and removes free drives that are no longer candidates.
func (l *fileLedger) register(candidates []Candidate) error {
	return l.update(func(rows ledgerRows) error {
		isCandidate := map[string]bool{}
		for _, c := range candidates {
			address := c.Decision.Device.Address.String()
			row, exists := rows[address]
			if !exists {
				row.State = nvme.PendingCleaning
				row.Device = rows.chooseDevice(address)
			}

			row.Drive = c.Drive
			row.Withdrawn = c.Withdrawn
			rows[address] = row
			isCandidate[address] = true
		}

		maps.DeleteFunc(rows, func(address string, row ledgerRow) bool { return row.State == nvme.Available && !isCandidate[address] })
		return nil
	})
}

func (rows ledgerRows) apply(address string, event nvme.Event) error {
	row := rows[address]
	next, err := row.State.Next(event)
	if err != nil {
		return &RefusedError{Device: address, State: row.State, Reason: err.Error()}
	}

	row.State = next
	rows[address] = row
	return nil
}

func (l *fileLedger) apply(address string, event nvme.Event) error {
	return l.update(func(rows ledgerRows) error { return rows.apply(address, event) })
}

// moveTo applies an event unless the device is already in the target state.
func (l *fileLedger) moveTo(device string, target nvme.State, event nvme.Event) error {
	return l.update(func(rows ledgerRows) error {
		address := rows.findAddress(device)
		if address == "" {
			return &RefusedError{Device: device, Reason: "it is not in the ledger"}
		}
		if rows[address].State == target {
			return nil
		}

		return rows.apply(address, event)
	})
}

func (l *fileLedger) assign(address string, owner Owner) error {
	return l.update(func(rows ledgerRows) error {
		row := rows[address]
		row.Owner = owner
		row.FormerAddresses = nil
		rows[address] = row
		return rows.apply(address, nvme.EventBind)
	})
}

// release ends the owner's assignment. If the drive holds the owner's data, the release is recorded even if the ledger
// lacks the assignment.
func (l *fileLedger) release(address string, owner Owner, isDataOwner bool) error {
	return l.update(func(rows ledgerRows) error {
		if current := rows.findMoved(address, owner); current != "" {
			if rows.countDrives(owner) > 1 { // the call may mean another of them
				return rows.checkUnmoved(address, owner)
			}
			return rows.apply(current, nvme.EventRelease)
		}

		row, exists := rows[address]
		if exists && isDataOwner {
			row.Owner = owner
			rows[address] = row
		}

		if !row.isAllocatedTo(owner) {
			return nil
		}

		rows.dropFormerAddress(address, owner)
		return rows.apply(address, nvme.EventRelease)
	})
}

func (l *fileLedger) forget(address string) error {
	return l.update(func(rows ledgerRows) error {
		if state := rows[address].State; state != nvme.Failed {
			return &RefusedError{Device: address, State: state, Reason: "only a failed drive can be forgotten"}
		}
		delete(rows, address)
		return nil
	})
}

func (l *fileLedger) State(_ context.Context, device string) (nvme.State, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.rows[l.rows.findAddress(device)].State, nil
}

func (l *fileLedger) Begin(_ context.Context, device, _ string) error {
	return l.moveTo(device, nvme.Cleaning, nvme.EventBegin)
}

func (l *fileLedger) Finish(_ context.Context, device, _ string, outcome nvme.State, _ string) error {
	if outcome == nvme.Available {
		return l.moveTo(device, outcome, nvme.EventCleaned)
	}
	return l.moveTo(device, nvme.Failed, nvme.EventFail)
}

func (l *fileLedger) Postpone(_ context.Context, device, _ string) error {
	return l.moveTo(device, nvme.PendingCleaning, nvme.EventPostpone)
}

func (l *fileLedger) MarkDirty(_ context.Context, device, _ string) error {
	return l.moveTo(device, nvme.PendingCleaning, nvme.EventSuspectDirty)
}
