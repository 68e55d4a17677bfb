package manage

import (
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/reconcile"
)

// trailName is the file below [DEFAULT] state_path that says which drives were declared clean by hand. Nothing of Cyborg
// reads it, shortens it or removes it.
const trailName = "nvme-forced-available.jsonl"

func trailFile(cfg *config.Config) string {
	return filepath.Join(cfg.String("DEFAULT", "state_path"), trailName)
}

// How far a drive is declared clean.
const (
	outcomeAsked     = "asked"     // written before anything is changed
	outcomeAvailable = "available" // it is on its way to the next guest
	outcomeRefused   = "refused"   // it stays as it was
	outcomeUnknown   = "unknown"   // the database did not say
)

// forcedRecord is a line of the file.
type forcedRecord struct {
	Version   int       `json:"record_version"`
	Time      time.Time `json:"time"`
	Outcome   string    `json:"outcome"`
	Reason    string    `json:"reason,omitempty"` // of an outcome that is not wanted
	Assurance string    `json:"assurance"`
	User      string    `json:"user"`                // that the command ran as
	SudoUser  string    `json:"sudo_user,omitempty"` // that sudo was called by
	Device    string    `json:"device_uuid"`
	Host      string    `json:"host"`
	Address   string    `json:"address"`
	Serial    string    `json:"serial"` // "" where the agent never saw one
	Model     string    `json:"model"`
}

// recordOf is the record of a device that this user declares clean.
func (s *session) recordOf(d reconcile.Device, host string) forcedRecord {
	r := forcedRecord{
		Version: 1, Outcome: outcomeAsked, Assurance: "unverified",
		Device: d.UUID, Host: host, Address: addressOf(d.ControlPath.Info), Serial: store.SerialOf(d.VendorBoardInfo), Model: d.Model,
	}
	r.User, r.SudoUser = s.currentUser()
	return r
}

// ended is the record of what became of it.
func (r forcedRecord) ended(err error) forcedRecord {
	r.Outcome = outcomeAvailable
	if err != nil {
		r.Outcome, r.Reason = outcomeUnknown, err.Error()
	}
	if _, refused := errors.AsType[*cyborg.CleanupError](err); refused {
		r.Outcome = outcomeRefused
	}
	return r
}

// auditTrail keeps records in a file and in the log.
type auditTrail struct {
	file string
	log  *slog.Logger
}

// write appends a record. After nil it outlasts a loss of power.
func (a auditTrail) write(r forcedRecord) (err error) {
	r.Time = time.Now().UTC()
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(a.file, os.O_RDWR|os.O_APPEND|os.O_CREATE, 0o640)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if !endsLine(f) { // the disk was full in the middle of the last record
		text = append([]byte("\n"), text...)
	}
	if _, err := f.Write(append(text, '\n')); err != nil {
		return err
	}
	if err := errors.Join(f.Sync(), syncFolder(a.file)); err != nil {
		return err
	}
	a.log.Warn("an nvme drive is declared clean by hand", "outcome", r.Outcome, "reason", r.Reason, "assurance", r.Assurance, "user", r.User,
		"sudo_user", r.SudoUser, "device", r.Device, "host", r.Host, "address", r.Address, "serial", r.Serial, "record", a.file)
	return nil
}

// endsLine reports whether the next byte of a file begins a line.
func endsLine(f *os.File) bool {
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil || size == 0 {
		return true
	}
	last := make([]byte, 1)
	_, err = f.ReadAt(last, size-1)
	return err != nil || last[0] == '\n'
}

// syncFolder makes the name of a new file last.
func syncFolder(file string) error {
	d, err := os.Open(filepath.Dir(file))
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
