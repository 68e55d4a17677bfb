package nvmecleanup_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
	"github.com/go-cyborg/cyborg/reconcile"
)

// This file checks the certificates of the randomized runs of TestInvariants.

// readStateFiles returns the joined content of one file of every drive in the state directory.
func (w *world) readStateFiles(name string) (content []byte) {
	paths, err := filepath.Glob(filepath.Join(w.stateDir(), "*", name))
	w.Must(err)
	for _, path := range paths {
		text, _ := os.ReadFile(path) // the agent may have moved it
		content = append(content, text...)
	}
	return content
}

// noteOwners remembers the servers that the host has recorded as owners. Each is owed a record, whatever the database loses.
func (p *simulation) noteOwners() {
	content := p.readStateFiles("drive.json")
	for _, s := range p.servers {
		if bytes.Contains(content, []byte(s.ID)) && !slices.Contains(p.recordedOwners, s) {
			p.recordedOwners = append(p.recordedOwners, s)
		}
	}
}

// checkCertificates checks the certificate of each server that has written to a drive. In some runs it then loses the
// state directory and the database, one after the other, and checks again.
func (p *simulation) checkCertificates() {
	p.checkCertificatesOfKnownServers()
	if p.Failed() || !p.oneIn(4) {
		return
	}
	p.lostRecords = p.readStateFiles("records.jsonl")
	p.loseStateDirectory()
	p.recordedOwners = nil
	p.StartAgent()
	passExactly(3 * time.Minute)
	p.checkCertificatesOfKnownServers()

	p.StopAgent()
	p.restore(p.backups[p.random.IntN(len(p.backups))], p.oneIn(2))
	p.StartAgent()
	p.recoverAll()
	p.checkCertificatesOfKnownServers()
}

func (p *simulation) checkCertificatesOfKnownServers() {
	if out := p.Manage("nvme", "verify-chain"); strings.Contains(out.Stdout, "BROKEN") {
		p.complain("a chain of records is broken:\n" + out.Stdout)
	}
	for _, s := range p.servers {
		for _, d := range p.drives {
			secret := []byte("written by " + s.ID)
			if !slices.ContainsFunc(d.secrets, func(written []byte) bool { return bytes.Equal(written, secret) }) {
				continue
			}
			isErased := !slices.ContainsFunc(p.disks[s.ID], p.isUnavailable)
			// A later erase replaces a lost record, but not if another server had the drive in between.
			hasLaterUser := func(own *disk) bool { return !bytes.Equal(own.secrets[len(own.secrets)-1], secret) }
			isLastUser := !slices.ContainsFunc(p.disks[s.ID], hasLaterUser)
			isProvable := isLastUser || !p.isRecordLost(s)
			p.checkCertificate(s, d, isErased && p.isUseOnRecord(s) && isProvable)
		}
	}
}

func (p *simulation) isUnavailable(d *disk) bool {
	return p.Provider(d.address).Device().State != reconcile.StateAvailable
}

// isUseOnRecord reports whether the host or the database has any evidence that the server had a drive.
func (p *simulation) isUseOnRecord(s *testcloud.Server) bool {
	binds, err := p.Store.BindHistory(p.Context(), s.ID)
	p.Must(err)
	return slices.Contains(p.recordedOwners, s) || p.hasRecord(s) || len(binds) > 0
}

// hasRecord reports whether the host or the database has an erase record of the server.
func (p *simulation) hasRecord(s *testcloud.Server) bool {
	var stored int
	p.Must(p.DB.QueryRow("SELECT COUNT(*) FROM go_cyborg_erase_records WHERE instance_uuid = ?", s.ID).Scan(&stored))
	return stored > 0 || bytes.Contains(p.readStateFiles("records.jsonl"), []byte(s.ID))
}

// isRecordLost reports whether the server had an erase record, and both copies are gone.
func (p *simulation) isRecordLost(s *testcloud.Server) bool {
	return bytes.Contains(p.lostRecords, []byte(s.ID)) && !p.hasRecord(s)
}

func (p *simulation) checkCertificate(s *testcloud.Server, d *disk, isOwed bool) {
	out := p.Manage("nvme", "certificate", "--instance", s.ID)
	complain := func(text string) {
		p.complain(fmt.Sprintf("server %s on %s %s:\n%s%s%s", s.ID, d.config.Serial, text, out.Stdout, out.Stderr, p.Manage("nvme", "records").Stdout))
	}
	namesOther := func(other *testcloud.Server) bool { return other != s && strings.Contains(out.Stdout, other.ID) }
	switch {
	case slices.ContainsFunc(p.servers, namesOther):
		complain("has a page that names another server")
	case out.Code != 0:
		if isOwed {
			complain("has no certificate, although its drive was erased and verified")
		}
	case p.Drives.Holds(d.address, []byte("written by "+s.ID)):
		complain("has a certificate, although its data is still there")
	case !strings.Contains(out.Stdout, " "+d.config.Serial+"\n"):
		complain("has a certificate only for another drive")
	default:
		p.Certificates++
	}
}
