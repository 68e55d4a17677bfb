package cleanup_test

import (
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/nvme/nvmesim"
)

func (w *world) loseHistory() { w.Exec("DELETE FROM go_cyborg_events") }

func TestEraseOfASpareDoesNotCertifyAServerUntilItsOwnDriveIsErased(t *testing.T) {
	withBuiltInDriver(t, func(w *world) {
		server := w.bind()
		restore := w.Backup() // the archived state of the drive has no owner yet
		server.Delete()
		pass(3 * time.Minute)
		w.Must(w.Drives.Plug(slotOne, nvmesim.Config{Serial: "S2", SanitizeBlock: true}))
		pass(6 * time.Minute)
		w.reinstall()
		w.restoreAndRestart(restore)
		server.Delete()
		pass(10 * time.Minute)
		out := w.Manage("nvme", "certificate", "--instance", server.ID)
		if out.Code != 1 || strings.Contains(out.Stdout, "Certificate of") || !strings.Contains(out.Stderr, `--serial "S1"`) {
			w.Fatalf("nvme certificate gives %+v, want a refusal that names S1", out)
		}

		w.Must(w.Drives.Plug(slotTwo, nvmesim.Config{Serial: "S1", SanitizeBlock: true}))
		pass(6 * time.Minute)
		w.wantCertified(server, " S1\n")
	})
}

func TestServerOfAReplacementDriveIsCertifiedWithoutTheHistory(t *testing.T) {
	withBuiltInDriver(t, func(w *world) {
		w.Must(w.Drives.Plug(slotOne, nvmesim.Config{Serial: "S2", SanitizeBlock: true}))
		pass(6 * time.Minute)
		server := w.useDrive()
		w.loseHistory()
		w.wantCertified(server, " S2\n")
	})
}
