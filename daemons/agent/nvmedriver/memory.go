package nvmedriver

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/nvme/linux"
)

// memory is what outlasts the agent: a folder for each drive, named for its serial number and its address.
//
//	drive.json     what the drive is, why it may be erased, and the attempt that runs ([kept])
//	erase.json     how far its erase is, while one runs ([nvme.Attempt])
//	records.jsonl  one line for each attempt that has ended ([Erasure])
//
// Beside the folders a file with the name of one and ".adopted" says that an operator has adopted the drive; it is gone once
// the agent has taken that over. The agent's user need not own it. One with ".used" says when the host was seen to use the drive.
//
// It never makes a drive clean: that is the conductor's word. What is lost is done again.
type memory struct{ folder string }

// The files of a drive.
const (
	fileDrive   = "drive.json"
	fileErase   = "erase.json"
	fileRecords = "records.jsonl"

	endAdopted = ".adopted"
	endUsed    = ".used"
)

// kept is what is known of a drive.
type kept struct {
	Version int    `json:"version,omitempty"` // 0 in files of the first release
	Address string `json:"address"`
	Drive
	Driver string `json:"driver"` // that the host had bound, to be given back
	// Baseline is how the drive is given to a guest, who must not change it.
	Baseline *nvme.Baseline `json:"baseline,omitempty"`
	// Seen says why the drive may be erased without a question; "" is a drive that waits.
	Seen seen `json:"seen,omitempty"`
	// Waits says what speaks against it then.
	Waits string `json:"waits,omitempty"`
	// Refused says why the drive cannot be erased as Policy wants it; "" when it can.
	Refused string        `json:"refused,omitempty"`
	Policy  nvme.Policy   `json:"policy"`
	Timeout time.Duration `json:"timeout_ns"` // that was allowed then
	// Since is from when on Seen holds: the begin of a reading, or the word of somebody.
	Since time.Time `json:"since,omitzero"`
	// Clean is when its last good erase here ended, and Doubted when it was sent through another one although no guest had it.
	Clean   time.Time `json:"clean,omitzero"`
	Doubted time.Time `json:"doubted,omitzero"`
	// Updated is the firmware that it had when it was doubted: its next erase takes that over.
	Updated string `json:"updated,omitempty"`
	// Failed says that its last erase did not end well.
	Failed bool `json:"failed,omitempty"`
	// Plugged is what [Machine] says of the drive that is at Address.
	Plugged string   `json:"plugged,omitempty"`
	Attempt *attempt `json:"attempt,omitempty"`
}

// seen is a reason to erase a drive without a question.
type seen string

const (
	seenZeroes  seen = "all of it read as zeroes"
	seenRecord  seen = "an earlier erase is on record"
	seenAdopted seen = "an operator adopted it"
	seenOption  seen = "[nvme] adopt_nonempty is set"
	seenStored  seen = "the conductor knew it"
)

// attempt is one erase between two guests.
type attempt struct {
	ID     string    `json:"attempt"` // that only this agent knows
	Device string    `json:"device"`  // uuid
	Began  time.Time `json:"began"`
	Result string    `json:"result,omitempty"` // [nvme.ResultClean] or [nvme.ResultError], from its end until the conductor knows
	Reason string    `json:"reason,omitempty"`
}

func (m memory) of(serial, address string) string {
	return filepath.Join(m.folder, url.PathEscape(serial)+"@"+address)
}

// load reads what is known of a drive, nothing of one that was never seen. A damaged file is an error.
func (m memory) load(serial, address string) (k kept, err error) {
	path := filepath.Join(m.of(serial, address), fileDrive)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return k, nil
	}
	if err != nil {
		return k, err
	}
	if err := json.Unmarshal(text, &k); err != nil {
		return kept{}, fmt.Errorf("%s is damaged: %w", path, err)
	}
	return k, nil
}

func (m memory) save(k kept) error {
	k.Version = 1
	text, err := json.MarshalIndent(k, "", " ")
	if err != nil {
		return err
	}
	folder := m.of(k.Serial, k.Address)
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	return linux.WriteFile(filepath.Join(folder, fileDrive), append(text, '\n'))
}

// remember keeps what is known of a drive. What is lost is found out again, so an error is only logged.
func (d *Driver) remember(k *kept) {
	if err := d.memory.save(*k); err != nil {
		d.log.Warn("what is known of a drive is not kept", "address", k.Address, "error", err)
	}
}

func (m memory) journal(k kept) linux.Journal {
	return linux.Journal{Path: filepath.Join(m.of(k.Serial, k.Address), fileErase)}
}

// adopted reports whether an operator has adopted a drive since the agent took that over last.
func (m memory) adopted(serial, address string) bool {
	_, err := os.Stat(m.of(serial, address) + endAdopted)
	return err == nil
}

// adopt notes that an operator has adopted a drive. The agent may be running, and may be another user.
func (m memory) adopt(serial, address string) error {
	if _, err := os.Stat(m.folder); err != nil {
		return fmt.Errorf("the agent has not run here yet, start it first: %w", err)
	}
	return linux.WriteFile(m.of(serial, address)+endAdopted, []byte(time.Now().UTC().Format(time.RFC3339Nano)+"\n"))
}

// overrule forgets an operator's word that was given before a time, or nobody knows when.
func (m memory) overrule(serial, address string, at time.Time) error {
	text, _ := os.ReadFile(m.of(serial, address) + endAdopted) // none is forgotten at once
	if given, err := time.Parse(time.RFC3339Nano, strings.TrimSpace(string(text))); err == nil && !given.Before(at) {
		return nil
	}
	return m.taken(serial, address)
}

// taken forgets an operator's word that was followed.
func (m memory) taken(serial, address string) error {
	err := os.Remove(m.of(serial, address) + endAdopted)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// hadGuest reports whether a guest has had the drive since it was clean.
func (k *kept) hadGuest() bool {
	return k.Seen == seenStored && k.Clean.IsZero() || !k.Clean.IsZero() && !k.Clean.Before(k.Since) && !k.Doubted.After(k.Clean)
}

// spoils reports whether a use by the host came after all that speaks for the drive.
func (k *kept) spoils(used time.Time) bool { return used.After(k.Since) && used.After(k.Clean) }
