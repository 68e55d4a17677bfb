package instances_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

func (b bay) wantRestoreError(text string, s *testcloud.Server, flags ...string) {
	b.Helper()
	if out := b.Manage(append([]string{"arq", "restore", s.ID}, flags...)...); out.Code != 1 || !strings.Contains(out.Stderr, text) {
		b.Errorf("arq restore %s: %+v, want a failure with %q", flags, out, text)
	}
}

// runWithLostDatabase runs a test with two drives. lose empties the database, except for the profile of a server.
func runWithLostDatabase(t *testing.T, test func(b bay, lose func(*testcloud.Server))) {
	testcloud.Simulate(t, testcloud.Options{}, func(c *testcloud.Cloud) {
		restore := c.Backup()
		b := bay{c, c.AddHost("cn1", testcloud.Drives(failedBay, healthyBay))}
		test(b, func(s *testcloud.Server) {
			profile := store.Profile{Name: "test"}
			for _, q := range s.ARQs() {
				profile.Groups = append(profile.Groups, q.Group)
			}
			restore()
			_, err := b.Store.CreateProfile(b.Context(), profile)
			b.Must(err)
			b.host.StartAgent()
			b.Pass(3 * time.Minute)
		})
	})
}

func TestSpareSavesAServerThatHasLostItsARQsAndADrive(t *testing.T) {
	t.Parallel()
	runWithLostDatabase(t, func(b bay, lose func(*testcloud.Server)) {
		s := b.bootStopped(b.host.Provider(healthyBay), b.host.Provider(failedBay))
		b.Must(b.host.Drives.Write(failedBay, mirroredData(), 8192))
		b.Must(b.host.Drives.Write(healthyBay, mirroredData(), 8192))
		putBack := b.host.PullDrive(failedBay)
		lose(s)
		b.wantRestoreError("cyborg-manage arq restore "+s.ID+" --spare ADDRESS", s)
		b.wantRestoreError("no attach handle", s, "--spare", spareBay)
		b.plugBlankDrive(spareBay)
		b.wantRestoreError("cannot be a spare", s, "--spare", healthyBay+","+spareBay)
		b.setStatus(s, "ACTIVE", "")
		b.wantRestoreError("openstack server stop", s, "--spare", spareBay)
		b.setStatus(s, "SHUTOFF", "")
		b.mustManage("arq", "restore", s.ID, "--spare", spareBay, "--dry-run")
		b.wantFree("03")
		for range 2 {
			b.mustManage("arq", "restore", s.ID, "--spare", spareBay)
		}
		b.wantRestart(s, healthyBay, spareBay)
		putBack()
		b.Pass(5 * time.Minute)
		b.wantFree()
		if !b.host.Drives.Holds(healthyBay, mirroredData()) || !b.host.Drives.Holds(failedBay, mirroredData()) {
			b.Error("a drive was erased while its server exists")
		}
	})
}

func TestSpareDisplacesNoHealthyDrive(t *testing.T) {
	t.Parallel()
	runWithLostDatabase(t, func(b bay, lose func(*testcloud.Server)) {
		s := b.bootStopped(b.host.Provider(healthyBay))
		s.UndefineGuest()
		lose(s)
		b.wantRestoreError("more devices than its flavor requests", s, "--spare", failedBay)
		b.mustManage("arq", "restore", s.ID)
		b.wantRestoreError("no dead device", s, "--spare", failedBay)
		b.wantRestart(s, healthyBay)
	})
}

func TestSpareReplacesARetiredDriveAfterAFailedEvacuation(t *testing.T) {
	t.Parallel()
	runMirror(t, func(b bay, s *testcloud.Server, _ func()) {
		b.Must(s.DeleteARQs())
		b.Must(s.Allocate())
		b.plugBlankDrive(spareBay)
		b.mustManage("device", "retire", "cn1", failedBay)
		b.wantRestoreError("--spare ADDRESS", s)
		b.mustManage("arq", "restore", s.ID, "--spare", spareBay)
		b.wantRestart(s, healthyBay, spareBay)
	})
}

func TestSwappedDrivesReturnToTheirServersAfterALostDatabase(t *testing.T) {
	t.Parallel()
	t.Run("with a reboot", func(t *testing.T) { testSwappedDrives(t, true) })
	t.Run("without a reboot", func(t *testing.T) { testSwappedDrives(t, false) })
}

func testSwappedDrives(t *testing.T, reboots bool) {
	runWithLostDatabase(t, func(b bay, lose func(*testcloud.Server)) {
		moves := map[string]string{failedBay: healthyBay, healthyBay: failedBay}
		servers := map[string]*testcloud.Server{} // by the address after the swap
		for from, to := range moves {
			servers[to] = b.bootStopped(b.host.Provider(from))
			b.Must(b.host.Drives.Write(from, []byte(servers[to].ID), 8192))
		}
		if reboots {
			b.host.Reboot()
			b.setBootID("second")
			b.Must(os.WriteFile(filepath.Join(b.host.Dir, "proc/stat"), fmt.Appendf(nil, "btime %d\n", time.Now().Unix()), 0o600))
		} else {
			b.host.StopAgent()
		}
		b.Must(b.host.Drives.Move(moves))
		lose(servers[failedBay])
		b.wantRestoreError("holds the data of instance", servers[failedBay], "--device", healthyBay)
		for address, s := range servers {
			b.mustManage("arq", "restore", s.ID, "--device", address)
		}
		for address, s := range servers {
			b.wantRestart(s, address)
			if !b.host.Drives.Holds(address, []byte(s.ID)) {
				b.Errorf("the drive at %s has lost its data", address)
			}
		}
	})
}

func TestServerGetsNoDeviceThatABackupHasForAnotherDrive(t *testing.T) {
	testcloud.Run(t, testcloud.Options{}, func(c *testcloud.Cloud) {
		b := bay{c, c.AddHost("cn1", testcloud.Drives(failedBay))}
		b.Pass(2 * time.Minute)
		profile := b.Profile(b.host.Provider(failedBay).Units().Class)
		restore := b.Backup()
		b.plugBlankDrive(failedBay)
		s := b.bootStopped(b.host.Provider(failedBay))
		b.Nova.Update(s.ID, func(n *testcloud.NovaServer) { n.Flavor.ExtraSpecs["accel:device_profile"] = profile })
		b.Must(b.host.Drives.Assign(failedBay, s.ID))
		b.Must(b.host.Drives.Write(failedBay, mirroredData(), 8192))
		restore()
		b.wantRestoreError("bind the drive to the nvme driver", s) // no report has shown the serial number yet
		b.Pass(3 * time.Minute)
		b.wantRestoreError("makes way for its drive", s)
		b.host.Drives.Leave(failedBay)
		b.Pass(2 * time.Minute)
		b.mustManage("arq", "restore", s.ID, "--device", failedBay)
		b.wantRestart(s, failedBay)
		if !b.host.Drives.Holds(failedBay, mirroredData()) {
			b.Error("the drive has lost its data")
		}
	})
}
