package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/go-cyborg/cyborg/daemons/agent/internal/ledger"
	"github.com/go-cyborg/cyborg/internal/statedir"
	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/nvme/pool"
	"github.com/go-cyborg/cyborg/pci"
)

// Suffixes of a device's files in the state directory.
const (
	recordFile  = ".json"
	attemptFile = ".attempt"
	consentFile = ".consent" // written by an operator: the kind of consent, a space and the token
)

// ownerStore keeps the [pool.Custody] of the devices that a [Cleaner] cleans. A record is named after its device's
// address, and follows the device to a new one.
type ownerStore struct {
	dir string // if empty, the records are kept only in memory and by the conductor

	mu      sync.Mutex
	encoded map[pci.Address]string
	devices map[pci.Address]string // UUIDs of the stored devices, at the last followDevices
}

// ownerRecord is the content of a device's record file.
type ownerRecord struct {
	pool.Custody
	// Device is the UUID of the stored device, or "" if there is none.
	Device string `json:"device_uuid,omitempty"`
	// IsPartial is true until the record has been merged with the conductor's copy, which may name other owners.
	IsPartial bool `json:"partial,omitempty"`
}

// mergeWithCopy returns the conductor's copy with this record's owners and failure added. An operator must give any
// consent again, because it did not cover the owners in the copy.
func (r ownerRecord) mergeWithCopy(savedState string) ownerRecord {
	var c pool.Custody
	if json.Unmarshal([]byte(savedState), &c) != nil { // the conductor has no copy
		return ownerRecord{Custody: r.Custody}
	}
	for _, t := range r.Tenancies {
		c.Observe(pool.Entry{Device: t.Device, State: nvme.Allocated, HasOwner: true, Owner: t.Owner, Binding: t.Binding})
	}
	if r.Failed {
		c.MarkFailed()
		c.IsFailureLost = r.IsFailureLost
	}
	return ownerRecord{Custody: c}
}

// markErased also completes the record, because no owner in the conductor's copy has data on the device any more.
func (r *ownerRecord) markErased(entry pool.Entry) {
	r.MarkErased(entry)
	r.IsPartial = false
}

func (s *ownerStore) path(address pci.Address, suffix string) string {
	return filepath.Join(s.dir, address.String()+suffix)
}

// observe applies a ledger entry and an operator's consent to a device's record.
func (s *ownerStore) observe(address pci.Address, entry pool.Entry, archive pool.ArchiveStatus) (pool.Custody, error) {
	return s.update(address, entry, archive, func(c *ownerRecord) {
		if onHost := s.readConsent(address); onHost.Token != "" && onHost.Token == c.Token {
			entry.Consent = onHost
		}
		if c.IsForced(entry) {
			c.markErased(pool.Entry{})
		}
		c.Observe(entry)
	})
}

// update changes a device's record and saves it. A lost record is rebuilt from the conductor's copy once that is readable.
// A caller that has not read the copy passes [pool.ArchiveAbsent], which postpones the merge.
func (s *ownerStore) update(address pci.Address, entry pool.Entry, archive pool.ArchiveStatus, change func(*ownerRecord)) (pool.Custody, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before, err := s.load(address)
	if err != nil {
		return pool.Custody{}, err
	}
	r := decodeRecord(before)
	if r.IsPartial && (archive == pool.ArchiveIncluded || entry.SavedState != "") {
		r = r.mergeWithCopy(entry.SavedState)
	}
	r.Device = s.devices[address]
	merged := r.encode()
	change(&r)
	after := r.encode()
	isEmpty := r.IsClean() && r.Bindings == nil
	if before == "" && after == merged && isEmpty { // nothing is known yet, and the conductor's copy may still turn up
		return r.Custody, nil
	}
	if after == before {
		return r.Custody, nil
	}
	return r.Custody, s.save(address, after)
}

func (s *ownerStore) save(address pci.Address, encoded string) error {
	if s.dir != "" {
		if err := statedir.WriteFile(s.path(address, recordFile), []byte(encoded)); err != nil {
			return fmt.Errorf("save the owners of the device: %w", err)
		}
	}
	if s.encoded == nil {
		s.encoded = map[pci.Address]string{}
	}
	s.encoded[address] = encoded
	return nil
}

// load returns "" for an unknown device.
func (s *ownerStore) load(address pci.Address) (string, error) {
	if encoded, ok := s.encoded[address]; ok || s.dir == "" {
		return encoded, nil
	}
	content, err := os.ReadFile(s.path(address, recordFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("read the owners of the device: %w", err)
	}
	return string(content), nil
}

// read returns a device's record. An unreadable record counts as missing.
func (s *ownerStore) read(address pci.Address) ownerRecord {
	s.mu.Lock()
	defer s.mu.Unlock()
	encoded, _ := s.load(address) // update reports the error
	return decodeRecord(encoded)
}

func (s *ownerStore) readConsent(address pci.Address) pool.Consent {
	if s.dir == "" {
		return pool.Consent{}
	}
	content, _ := os.ReadFile(s.path(address, consentFile)) // without a file there is no consent
	kind, token, _ := strings.Cut(strings.TrimSpace(string(content)), " ")
	return pool.Consent{Kind: pool.ConsentKind(kind), Token: token}
}

// describeConsent tells an operator how to give consent if the conductor cannot pass it on.
func (s *ownerStore) describeConsent(address pci.Address, kind pool.ConsentKind, c pool.Custody) string {
	if s.dir == "" {
		return "restart the agent"
	}
	return fmt.Sprintf("run echo %s %s > %s", kind, c.Token, s.path(address, consentFile))
}

// decodeRecord treats a missing or damaged record as a partial record without owners.
func decodeRecord(encoded string) (r ownerRecord) {
	if json.Unmarshal([]byte(encoded), &r) != nil {
		return ownerRecord{IsPartial: true}
	}
	return r
}

func (r ownerRecord) encode() string {
	content, _ := json.Marshal(r) // all fields can be encoded
	return string(content)
}

// archiveRecord updates the conductor's copy of a record. A failure is retried by the next report.
func archiveRecord(ctx context.Context, conductor ledger.Conductor, entry pool.Entry, c pool.Custody, log *slog.Logger) {
	if state := (ownerRecord{Custody: c}).encode(); state != entry.SavedState {
		if err := conductor.SaveState(ctx, entry.Device, state); err != nil && ctx.Err() == nil {
			log.Warn("archiving the owners of a device failed; will retry", "device", entry.Device, "error", err)
		}
	}
}
