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
	"github.com/go-cyborg/cyborg/daemons/internal/fleet"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/reconcile"
)

// forcedLogName is the file in [DEFAULT] state_path that logs every "device mark-clean" after a failed cleanup.
// Cyborg only appends to it.
const forcedLogName = "nvme-forced-available.jsonl"

func forcedLogPath(cfg *config.Config) string {
	return filepath.Join(cfg.String("DEFAULT", "state_path"), forcedLogName)
}

// Outcomes of force-available, as stored in the file.
const (
	outcomeAsked     = "asked"     // written before anything is changed
	outcomeAvailable = "available" // the drive was made available
	outcomeRefused   = "refused"   // the drive is unchanged
	outcomeUnknown   = "unknown"   // the database call failed and may have taken effect
)

// forcedRecord is one line of the force-available log.
type forcedRecord struct {
	Version   int       `json:"record_version"`
	Time      time.Time `json:"time"`
	Outcome   string    `json:"outcome"`
	Reason    string    `json:"reason,omitempty"` // the error, if the command failed
	Assurance string    `json:"assurance"`
	User      string    `json:"user"`                // the user that ran the command
	SudoUser  string    `json:"sudo_user,omitempty"` // the user that called sudo
	Device    string    `json:"device_uuid"`
	Host      string    `json:"host"`
	Address   string    `json:"address"`
	Serial    string    `json:"serial"` // empty if the agent never reported one
	Model     string    `json:"model"`
}

// newForcedRecord returns the first log record of a force-available command, naming the device and the current user.
func (s *session) newForcedRecord(d reconcile.Device, host string) forcedRecord {
	r := forcedRecord{
		Version: 1, Outcome: outcomeAsked, Assurance: "unverified",
		Device: d.UUID, Host: host, Address: fleet.AddressOf(d.ControlPath.Info), Serial: store.SerialOf(d.VendorBoardInfo), Model: d.Model,
	}
	r.User, r.SudoUser = s.currentUser()
	return r
}

// withOutcome returns a copy of r with the outcome that corresponds to err.
func (r forcedRecord) withOutcome(err error) forcedRecord {
	r.Outcome = outcomeAvailable
	if err != nil {
		r.Outcome, r.Reason = outcomeUnknown, err.Error()
	}
	if _, refused := errors.AsType[*cyborg.CleanupError](err); refused {
		r.Outcome = outcomeRefused
	}
	return r
}

// auditTrail writes records to a file and to the log.
type auditTrail struct {
	file string
	log  *slog.Logger
}

// write appends a record and syncs it to disk.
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
	if !endsWithNewline(f) { // the last record was truncated, for example by a full disk
		text = append([]byte("\n"), text...)
	}
	if _, err := f.Write(append(text, '\n')); err != nil {
		return err
	}
	if err := errors.Join(f.Sync(), syncParentDir(a.file)); err != nil {
		return err
	}
	a.log.Warn("operator marked a device clean", "outcome", r.Outcome, "reason", r.Reason, "assurance", r.Assurance, "user", r.User,
		"sudo_user", r.SudoUser, "device", r.Device, "host", r.Host, "address", r.Address, "serial", r.Serial, "record", a.file)
	return nil
}

// endsWithNewline reports whether the file is empty or ends with a newline.
func endsWithNewline(f *os.File) bool {
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil || size == 0 {
		return true
	}
	last := make([]byte, 1)
	_, err = f.ReadAt(last, size-1)
	return err != nil || last[0] == '\n'
}

// syncParentDir syncs the file's directory, so that a new file survives a power failure.
func syncParentDir(file string) error {
	d, err := os.Open(filepath.Dir(file))
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
