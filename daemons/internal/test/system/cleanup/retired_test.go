package cleanup_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/nvme/nvmesim"
)

func TestRetiredDriveWaitsForItsServerOnAnotherHost(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		server := w.runTenant()
		w.Drives.Leave(slotOne)
		putBack := w.PullDrive(slotOne)
		w.Must(server.DeleteARQs())
		w.Must(server.Allocate())
		pass(2 * time.Minute)
		w.StopAgent()
		for _, command := range [][]string{{"device", "retire", hostname, slotOne}, {"host", "forget", hostname}} {
			if out := w.Manage(command...); out.Code != 0 {
				w.Fatalf("%s gives %+v, want success", command, out)
			}
		}

		putBack()
		w.Hardware.Config += "adopt_nonempty = true\n"
		w.renameHost("compute-2")
		w.Host.Dir = filepath.Join(w.Host.Dir, "other")
		w.StartAgent()
		pass(4 * time.Minute)
		w.wantTenantData(slotOne, true)
		preview := w.Manage("device", "clean", "compute-2", slotOne, "--discard-data", "--reason", "test", "--dry-run")
		if !strings.Contains(preview.Stdout, server.ID) {
			w.Errorf("the preview gives %+v, want it to name server %s", preview, server.ID)
		}
		server.Delete()
		pass(2 * time.Minute)
		w.wantTenantData(slotOne, false)
	})
}
