package nvme

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"time"
)

// Record documents one erase for audits. It contains no tenant data.
type Record struct {
	Version      int           `json:"record_version"`
	Serial       string        `json:"serial"`
	Model        string        `json:"model"`
	Firmware     string        `json:"firmware"`
	Subsystem    string        `json:"subsystem_nqn,omitempty"`
	Address      string        `json:"address,omitempty"`
	Action       ClearAction   `json:"clear_action"`
	Strategy     ClearStrategy `json:"clear_strategy"`
	Namespaces   []Layout      `json:"namespaces"`
	Method       Method        `json:"method,omitempty"`
	Assurance    Assurance     `json:"assurance,omitempty"`
	Adopted      bool          `json:"adopted,omitempty"` // the sanitize was started by an earlier process
	Rejected     []Rejection   `json:"rejected,omitempty"`
	Verification Verified      `json:"verification"`
	Notes        []string      `json:"notes,omitempty"`
	Started      time.Time     `json:"started"`
	Finished     time.Time     `json:"finished"`
	Result       string        `json:"result"` // clean, or error
	Reason       string        `json:"reason,omitempty"`
	Previous     string        `json:"previous_record_sha256,omitempty"`
}

// The results of a [Record].
const (
	ResultClean = "clean"
	ResultError = "error"
)

// Verified describes the reads that verified an erase.
type Verified struct {
	Mode       string `json:"mode"`
	Patterns   int    `json:"patterns"`             // canaries written before the erase and gone after it
	Hashes     int    `json:"hashes"`               // samples of old content that are gone
	Unreadable int    `json:"unreadable,omitempty"` // reads that failed with a status that is normal for erased blocks
	// Samples is the number of reads from the final namespaces. Together they covered BytesRead out of BytesTotal
	// bytes.
	Samples    int   `json:"samples,omitempty"`
	BytesRead  int64 `json:"bytes_read,omitempty"`
	BytesTotal int64 `json:"bytes_total,omitempty"`
	// Skipped counts namespaces that the host hides. With a [Baseline] or [VerifyFull], such a namespace fails the erase.
	Skipped int `json:"skipped_namespaces,omitempty"`
}

// Hash returns the SHA-256 of the record's JSON, which the drive's next record stores as Previous. Fields added to
// Record are omitted when empty, so that older records keep their hashes.
//
// If you put a string that is not UTF-8 into a record, its JSON and its hash depend on the release of Go.
func (r Record) Hash() (string, error) {
	text, err := json.Marshal(r)
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:]), nil
}
