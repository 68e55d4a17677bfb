package cleanup_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
	"github.com/go-cyborg/cyborg/nvme/pool"
	"github.com/go-cyborg/cyborg/reconcile"
)

// This file checks the certificates of the randomized runs of TestInvariants.

// readStateFiles returns the joined content of one file of every drive in the state directory.
func (w *world) readStateFiles(name string) []byte { return w.readStateFilesOf("*", name) }

func (w *world) readStateFilesOf(serial, name string) (content []byte) {
	paths, err := filepath.Glob(filepath.Join(w.stateDir(), serial+"@*", name))
	w.Must(err)

	for _, path := range paths {
		text, _ := os.ReadFile(path) // the agent may have moved it
		content = append(content, text...)
	}

	return content
}

// noteOwners remembers the servers that the host has recorded as owners. Each is owed a record, whatever the database loses.
func (p *simulation) noteOwners() {
	for _, d := range p.drives {
		content := p.readStateFilesOf(d.config.Serial, "drive.json")
		for _, s := range p.servers {
			if bytes.Contains(content, []byte(s.ID)) && !slices.Contains(p.recordedUses, use{s, d}) {
				p.recordedUses = append(p.recordedUses, use{s, d})
			}
		}
	}
}

// use is a server's time with one drive.
type use struct {
	server *testcloud.Server
	disk   *disk
}

// isUseLost reports whether no service can know that a server had a drive. The host reports only the drives that it has.
func (p *simulation) isUseLost(s *testcloud.Server, d *disk) bool {
	isKnownToHost := !d.isDead() && (p.hasRecordOnHost(s, d) || slices.Contains(p.recordedUses, use{s, d}))
	return !p.hasStoredRecord(s, d) && !isKnownToHost && p.isBindLost(s, d)
}

func (p *simulation) hasStoredRecord(s *testcloud.Server, d *disk) bool {
	var stored int
	const query = "SELECT COUNT(*) FROM go_cyborg_erase_records WHERE instance_uuid = ? AND LOWER(serial_number) = LOWER(?)"
	p.Must(p.DB.QueryRow(query, s.ID, d.config.Serial).Scan(&stored))
	return stored > 0
}

func (p *simulation) hasRecordOnHost(s *testcloud.Server, d *disk) bool {
	return bytes.Contains(p.readStateFilesOf(d.config.Serial, "records.jsonl"), []byte(s.ID))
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
	p.recordedUses = nil
	p.StartAgent()
	time.Sleep(3 * time.Minute)
	p.checkCertificatesOfKnownServers()

	p.StopAgent()
	p.restore(p.backups[p.random.IntN(len(p.backups))], p.oneIn(2))
	p.StartAgent()
	p.recoverAll()
	p.checkCertificatesOfKnownServers()
}

// checkCertificatesWithoutHistory checks that a database without the history of cards issues no certificate for a dead drive's
// successor. It may refuse a certificate that it could otherwise issue.
func (p *simulation) checkCertificatesWithoutHistory() {
	p.loseHistory()

	for _, s := range p.servers {
		for _, d := range p.disks[s.ID] {
			if d.isDead() {
				p.checkCertificate(s, d, false)
			}
		}
	}
}

func (p *simulation) checkCertificatesOfKnownServers() {
	if out := p.Manage("nvme", "verify-chain"); strings.Contains(out.Stdout, "BROKEN") {
		p.complain("a chain of records is broken:\n" + out.Stdout)
	}

	for _, s := range p.servers {
		for _, d := range p.disks[s.ID] {
			secret := []byte("written by " + s.ID)
			isErased := !slices.ContainsFunc(p.disks[s.ID], p.isUnavailable)
			// A later erase replaces a lost record, but not if another server had the drive in between.
			hasLaterUser := func(own *disk) bool { return !bytes.Equal(own.secrets[len(own.secrets)-1], secret) }
			isProofLost := func(own *disk) bool { return hasLaterUser(own) && p.isRecordLost(s, own) }
			isProvable := !slices.ContainsFunc(p.disks[s.ID], isProofLost)
			p.checkCertificate(s, d, isErased && p.isUseOnRecord(s) && isProvable)
		}
	}
}

func (p *simulation) isUnavailable(d *disk) bool {
	if d.isDead() { // a restore can lose its erase
		return !d.diedClean || p.hadDisaster
	}
	return p.Provider(d.address).Device().State != reconcile.StateAvailable
}

// isUseOnRecord reports whether the host or the database has any evidence that the server had a drive.
func (p *simulation) isUseOnRecord(s *testcloud.Server) bool {
	binds, err := p.Store.BindHistory(p.Context(), s.ID)
	p.Must(err)
	isOwner := slices.ContainsFunc(p.recordedUses, func(u use) bool { return u.server == s })
	return isOwner || p.hasRecord(s) || len(binds) > 0
}

// noteBind remembers the record of a guest's new drive.
func (p *simulation) noteBind(g *guest) {
	binds, err := p.Store.BindHistory(p.Context(), g.ID)
	p.Must(err)

	if g.disk.binds == nil {
		g.disk.binds = map[string]store.BindRecord{}
	}

	device := p.Provider(g.disk.address).Device().UUID
	for _, bind := range binds {
		if bind.DeviceUUID == device {
			g.disk.binds[g.ID] = bind
		}
	}
}

// isBindLost reports whether a restore has removed the record that a server had a drive.
func (p *simulation) isBindLost(s *testcloud.Server, d *disk) bool {
	binds, err := p.Store.BindHistory(p.Context(), s.ID)
	p.Must(err)

	noted := d.binds[s.ID]
	isNoted := func(bind store.BindRecord) bool {
		return bind.ARQUUID == noted.ARQUUID && bind.HandleUUID == noted.HandleUUID
	}

	return p.hadDisaster && !slices.ContainsFunc(binds, isNoted)
}

// hasRecord reports whether the host or the database has an erase record of the server.
func (p *simulation) hasRecord(s *testcloud.Server) bool {
	var stored int
	p.Must(p.DB.QueryRow("SELECT COUNT(*) FROM go_cyborg_erase_records WHERE instance_uuid = ?", s.ID).Scan(&stored))
	return stored > 0 || bytes.Contains(p.readStateFiles("records.jsonl"), []byte(s.ID))
}

// isRecordLost reports whether the server had an erase record of a drive, and both copies are gone.
func (p *simulation) isRecordLost(s *testcloud.Server, d *disk) bool {
	for line := range bytes.Lines(p.lostRecords) {
		r, err := pool.ParseRecord(bytes.TrimSpace(line))
		if err == nil && r.Instance == s.ID && r.Serial == d.config.Serial {
			return !p.hasStoredRecord(s, d) && !p.hasRecordOnHost(s, d)
		}
	}

	return false
}

func (p *simulation) checkCertificate(s *testcloud.Server, d *disk, isOwed bool) {
	out := p.Manage("nvme", "certificate", "--instance", s.ID)
	complain := func(text string) {
		p.complain(fmt.Sprintf("server %s on %s %s:\n%s%s%s", s.ID, d.config.Serial, text, out.Stdout, out.Stderr, p.Manage("nvme", "records").Stdout))
	}

	namesOther := func(other *testcloud.Server) bool { return other != s && strings.Contains(out.Stdout, other.ID) }
	namesDrive := strings.Contains(out.Stdout, " "+d.config.Serial+"\n")
	switch {
	case slices.ContainsFunc(p.servers, namesOther):
		complain("has a page that names another server")
	case out.Code != 0:
		if isOwed {
			complain("has no certificate, although its drive was erased and verified")
		}
	case !namesDrive && d.isDead() && p.isUseLost(s, d): // only the drive's return could tell the database
	case p.holds(d, []byte("written by "+s.ID)):
		complain("has a certificate, although its data is still there")
	case !namesDrive && !p.isUseLost(s, d):
		complain("has a certificate only for another drive")
	default:
		p.Certificates++
	}
}
