package pool

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/go-cyborg/cyborg/nvme"
)

// Owner identifies the user of a drive. The pool only compares and records the fields. In Kubernetes, for example, they
// can name a pod, its namespace and its resource claim.
type Owner struct {
	Instance string `json:"instance_uuid,omitempty"`
	Project  string `json:"project_id,omitempty"`
	ARQ      string `json:"arq_uuid,omitempty"` // the request through which the instance had the drive
}

// Record describes one finished erase attempt. It is stored as one line of the drive's records.jsonl. If the drive held
// the data of several owners, the attempt has one record for each, so that no record names two owners.
//
// The lines of one drive at one address form a hash chain. Hashes are computed over the stored bytes, so keep lines
// verbatim. A legacy line has neither LineHash nor PreviousLine, and is linked only by [nvme.Record.Previous].
type Record struct {
	// LineHash is the SHA-256 of the line, computed without the LineHash key. It must stay the first field.
	LineHash string `json:"line_sha256,omitempty"`
	// PreviousLine is the [HashLine] of the preceding line, or "" at the start of a chain.
	PreviousLine string `json:"previous_line_sha256,omitempty"`
	// FileLine is the record's position in records.jsonl when it was written, from 1. Older records lack it.
	FileLine int `json:"file_line,omitempty"`
	// LostLine and LostRecord are set only in a restart, which is no erase and has the result "restart". A restart
	// declares that the host lacks the start of a chain. It takes the place of the line with these two hashes, to which
	// the host's oldest record refers. Only an [Archive] receives restarts.
	LostLine   string `json:"lost_line_sha256,omitempty"`
	LostRecord string `json:"lost_record_sha256,omitempty"`

	Attempt string `json:"attempt"`
	Device  string `json:"device_uuid"`
	Host    string `json:"host"`
	// Cause classifies a failure in one word. It is "" after a successful erase.
	Cause string `json:"cause,omitempty"`
	// IsRepeat is true if the drive had already been considered clean since Owner released it. The erase of a withdrawn
	// drive is an example. IsRepeat is false for an erase requested by [Manager.Erase], because such a request looks
	// like a release to the running service.
	IsRepeat bool `json:"repeat,omitempty"`
	// VendorID is the drive's PCI vendor ID, and Tool names the erasing program and its version. Older records have
	// neither.
	VendorID string `json:"pci_vendor_id,omitempty"`
	Tool     string `json:"tool,omitempty"`
	// Owner is an owner whose data the attempt was to remove. It is zero if the drive had no owner or the owner is unknown.
	Owner
	// Record must stay the last field, because the legacy hash covers everything from Record's first key to the end of
	// the line.
	nvme.Record
}

// ParseRecord decodes one line. It ignores unknown keys and does not check hashes; see [VerifyChain].
func ParseRecord(line []byte) (Record, error) {
	var r Record
	if err := json.Unmarshal(line, &r); err != nil {
		return Record{}, fmt.Errorf("parse erase record: %w", err)
	}
	if r.Version < 1 {
		return Record{}, errors.New("parse erase record: record_version is missing")
	}

	return r, nil
}

// Seal encodes the record as a hashed line that links to the previous line. Pass an empty previous line to start a
// chain. The result has no trailing newline.
func (r Record) Seal(previous []byte) ([]byte, error) {
	r.LineHash = ""
	r.PreviousLine = HashLine(previous)
	r.Previous = legacyHash(previous)

	body, err := json.Marshal(r)
	if err != nil {
		return nil, fmt.Errorf("encode erase record: %w", err)
	}

	return append(sealPrefix(HashLine(body)), body[1:]...), nil
}

// IsLegacy reports whether the record has the older format without a line hash. The attempt, device, host and cause of
// such a record are protected by the chain only if the next record was written by [Record.Seal].
func (r Record) IsLegacy() bool { return r.LineHash == "" }

// IsChainStart reports whether the record names no predecessor.
func (r Record) IsChainStart() bool { return r.Previous == "" && r.PreviousLine == "" }

// Follows reports whether the record names the given line as its predecessor.
func (r Record) Follows(previous []byte) bool { return slices.Contains(LinksTo(previous), r.Link()) }

// Link is a record's reference to the preceding line. Links allow a check of records in any order without keeping their
// lines: a record follows a line if its [Record.Link] is among the line's [LinksTo].
type Link [sha256.Size]byte

// Link returns the record's reference to its predecessor.
func (r Record) Link() Link {
	if r.IsLegacy() {
		return newLink(r.Previous)
	}
	return newLink(r.Previous, r.PreviousLine)
}

// resultRestart is the result of a record that is not an erase; see [Record.LostLine].
const resultRestart = "restart"

// sealRestart returns the restart that takes the place of the record's predecessor. Earlier releases read it as a failed
// attempt that is older than all others.
func (r Record) sealRestart() ([]byte, error) {
	return Record{
		LostLine:   r.PreviousLine,
		LostRecord: r.Previous,
		Host:       r.Host,
		Record:     nvme.Record{Version: 1, Serial: r.Serial, Model: r.Model, Address: r.Address, Result: resultRestart},
	}.Seal(nil)
}

// LinksTo returns the links with which a record of any release can refer to line. For a restart, it returns the link to
// the lost line.
func LinksTo(line []byte) []Link {
	if r, err := ParseRecord(line); err == nil && r.LostRecord != "" {
		if r.LostLine == "" { // the host's oldest record is a legacy record
			return []Link{newLink(r.LostRecord)}
		}
		return []Link{newLink(r.LostRecord, r.LostLine)}
	}

	links := []Link{newLink(legacyHash(line), HashLine(line))}
	for _, hash := range LegacyHashes(line) {
		links = append(links, newLink(hash))
	}

	return links
}

func newLink(hashes ...string) Link { return sha256.Sum256(fmt.Appendf(nil, "%q", hashes)) }

// LegacyHashes returns the hashes that a legacy record may store in [nvme.Record.Previous] to refer to line. A line
// written by [Record.Seal] has two possible hashes, because after a rollback the older release hashes only the fields
// that it knows.
func LegacyHashes(line []byte) []string {
	hashes := []string{legacyHash(line)}
	r, err := ParseRecord(line)
	if err != nil || r.IsLegacy() {
		return hashes
	}

	v := r.Verification
	r.Verification = nvme.Verified{Mode: v.Mode, Patterns: v.Patterns, Hashes: v.Hashes, Unreadable: v.Unreadable}

	for i := range r.Namespaces {
		r.Namespaces[i].MetadataMode = ""
	}

	if hash, err := r.Hash(); err == nil {
		hashes = append(hashes, hash)
	}

	return hashes
}

// HashLine returns the hexadecimal SHA-256 of a line without surrounding white space, or "" for an empty line.
func HashLine(line []byte) string {
	if line = bytes.TrimSpace(line); len(line) == 0 {
		return ""
	}
	sum := sha256.Sum256(line)
	return hex.EncodeToString(sum[:])
}

// ChainError reports the first line at which a chain is broken.
type ChainError struct {
	Index  int // zero-based
	Reason string
}

func (e *ChainError) Error() string { return fmt.Sprintf("erase record %d: %s", e.Index+1, e.Reason) }

// VerifyChain checks the lines of one drive at one address, oldest first, and returns a [*ChainError] if one was changed,
// removed or reordered. The first line may be a restart; see [Record.LostLine]. The chain is not signed: it detects neither
// the removal of the newest lines nor a rewrite that recomputes all later hashes.
func VerifyChain(lines [][]byte) error {
	var previous []byte
	for i, line := range lines {
		if err := VerifyLink(previous, line); err != nil {
			return &ChainError{Index: i, Reason: err.Error()}
		}
		previous = line
	}

	return nil
}

// ErrUnlinked means that the line to which a record refers was not found.
var ErrUnlinked = errors.New("the preceding record is missing or was changed")

// VerifyLink checks that line is intact and follows previous, which is empty at the start of a chain.
func VerifyLink(previous, line []byte) error {
	r, err := VerifyLine(line)
	switch {
	case err != nil || r.Follows(previous):
		return err
	case r.IsChainStart():
		return errors.New("the record starts a new chain")
	}

	return ErrUnlinked
}

// VerifyLine decodes a line and checks its own hash. It also returns the record if the hash is wrong.
func VerifyLine(line []byte) (Record, error) {
	record, err := ParseRecord(line)
	if err != nil {
		return record, err
	}
	if !record.matchesLine(line) {
		return record, errors.New("the content does not match line_sha256")
	}

	return record, nil
}

// matchesLine reports whether r.LineHash is correct for the line from which r was parsed.
func (r Record) matchesLine(line []byte) bool {
	if r.IsLegacy() {
		hasChainKeys := r.PreviousLine != "" || r.FileLine != 0 || r.LostLine != "" || r.LostRecord != ""
		hasLaterKeys := r.IsRepeat || r.VendorID != "" || r.Tool != "" || r.Owner != Owner{}
		return !hasChainKeys && !hasLaterKeys
	}

	rest, ok := bytes.CutPrefix(bytes.TrimSpace(line), sealPrefix(r.LineHash))
	return ok && HashLine(append([]byte("{"), rest...)) == r.LineHash
}

func sealPrefix(hash string) []byte { return []byte(`{"line_sha256":"` + hash + `",`) }

// legacyHash returns the [nvme.Record.Hash] of line as its writer computed it, even if nvme.Record has gained fields
// since.
func legacyHash(line []byte) string {
	start := bytes.Index(line, []byte(`"record_version":`))
	if start < 0 {
		return HashLine(line)
	}
	return HashLine(append([]byte("{"), line[start:]...))
}
