package tour_test

import (
	"testing"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/test/scene"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

func TestServerThatIsNewerThanTheBackupGetsItsDevicesBack(t *testing.T) {
	testcloud.Run(t, testcloud.Options{Config: "[conductor]\nrelease_orphaned_arqs = false\n"}, func(c *testcloud.Cloud) {
		b := scene.Bay{Cloud: c, Host: c.AddHost("cn1", testcloud.StandardHardware())}
		recovery := scene.Recovery{Cloud: c, Hosts: []*testcloud.Host{b.Host}}
		backup := b.Backup()
		guest := recovery.BootGuest(b.Host, testcloud.Drive, testcloud.GPU)
		b.Must(b.Host.Drives.Write(testcloud.Drive, []byte(secret), 0))

		recovery.RollBack(backup)
		scene.WantOutput(c, "audit --settle 0", exitProblems, "cyborg-manage arq restore "+guest.ID)

		scene.WantOutput(c, "arq restore --all", exitOK, "restored: 1 of 1")
		b.WantStart(guest.Server, testcloud.Drive, testcloud.GPU)
		awaitHealth(b)
		if !b.Host.Drives.Holds(testcloud.Drive, []byte(secret)) {
			b.Error("the server's drive has lost its data")
		}
	})
}

func TestServerReturnsToItsDriveAfterAFailedEvacuation(t *testing.T) {
	scene.RunEvacuation(t, func(e scene.Evacuation) {
		e.StartEvacuation()
		e.FailEvacuation(e.Source)

		// Nova has left the server on its host, with an ARQ for the other host's drive. Cyborg refuses a start and delays the erase.
		e.WantListing(scene.ListingWrongHost)
		e.WantWait(arq.WaitForDriveAllocation)

		e.Restore(exitOK, "restored")
		e.WantListing(scene.ListingAllowed)
		scene.WantBoundTo(e.Cloud, e.Server, e.Source)
		e.WantErased(e.Target)
		if !e.Source.Host.Drives.Holds(e.Source.Address, scene.Secret()) {
			e.Error("the server's drive has lost its data")
		}
	})
}
