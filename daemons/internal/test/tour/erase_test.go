package tour_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/test/scene"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

func TestDriveIsErasedBeforeTheNextTenant(t *testing.T) {
	scene.RunBay(t, testcloud.Drives(testcloud.Drive), func(b scene.Bay) {
		drive := b.Host.Provider(testcloud.Drive)
		server := b.Boot(drive)
		b.Must(b.Host.Drives.Write(drive.Address, []byte(secret), 0))

		server.Delete()
		awaitFree(b, drive, 1)
		if b.Host.Drives.Holds(drive.Address, []byte(secret)) {
			b.Error("the drive is schedulable with the first tenant's data")
		}
		b.WantStart(b.Boot(drive), drive.Address)
	})
}

func TestEraseHasACertificateThatAnAuditorCanVerify(t *testing.T) {
	scene.RunBay(t, testcloud.Drives(testcloud.Drive), func(b scene.Bay) {
		server := b.Boot(b.Host.Provider(testcloud.Drive))
		certify := "nvme certificate --instance " + server.ID
		scene.WantOutput(b.Cloud, certify, exitFailed)

		server.Delete()
		awaitOutput(b, certify, "Certificate of")
		scene.WantOutput(b.Cloud, certify, exitOK, server.ID, "sanitize-block")

		file := filepath.Join(b.Dir, "certificate.json")
		export := b.Manage("nvme", "certificate", "--instance", server.ID, "-o", "export")
		b.Must(os.WriteFile(file, []byte(export.Stdout), 0o600))
		b.MustManage("nvme", "verify-certificate", file)
	})
}
