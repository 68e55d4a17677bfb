package instances_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

// listOtherGPUs is like listGPUs, for a second model.
func listOtherGPUs(entries ...string) string {
	return strings.ReplaceAll(listGPUs(entries...), "20b5", "20b7")
}

// setBootID gives the host a boot ID, which simulated hosts otherwise lack.
func (b bay) setBootID(id string) {
	dir := filepath.Join(b.host.Dir, "proc/sys/kernel/random")
	b.Must(os.MkdirAll(dir, 0o750))
	b.Must(os.WriteFile(filepath.Join(dir, "boot_id"), []byte(id), 0o600))
}

func TestFreeCandidatesOfAnotherModelWaitForTheOperatorToo(t *testing.T) {
	runBay(t, testcloud.Hardware{Devices: listGPUs("1b") + listOtherGPUs("5b", "6b"), Config: allGPUs}, func(b bay) {
		s := b.Boot(b.at("1b"))
		b.renumber(map[string]string{"1b": "1c", "5b": "6b", "6b": "7b"})
		b.Pass(3 * time.Minute)
		b.wantFree()
		b.mustManage("device", "identify", "cn1", "0000:1b:00.0=0000:1c:00.0")
		b.Pass(3 * time.Minute)
		b.wantStart(s, onBus("1c"))
		b.wantFree("6b", "7b")
	})
}

func TestRenumberingDuringARollbackWaitsForTheOperator(t *testing.T) {
	for name, loseEvidence := range map[string]string{
		"older agent":  "SELECT 1",
		"Python agent": "DELETE FROM go_cyborg_hardware",
	} {
		t.Run(name, func(t *testing.T) {
			runGPUs(t, []string{"1b slot=1", "2b slot=2"}, func(b bay) {
				b.Exec("CREATE TABLE saved AS SELECT * FROM go_cyborg_registers")
				b.renumber(map[string]string{"1b": "2b", "2b": "3b"})
				b.Pass(2 * time.Minute)
				first, second := b.Boot(b.at("2b")), b.Boot(b.at("3b"))
				b.host.StopAgent()
				b.Exec("DELETE FROM go_cyborg_registers") // the earlier release has not updated it
				b.Exec("INSERT INTO go_cyborg_registers SELECT * FROM saved")
				b.Exec(loseEvidence)
				b.host.StartAgent()
				b.Pass(3 * time.Minute)
				b.wantRefusal(first)
				b.wantProblem("changed under an earlier release", "device identify cn1 0000:2b:00.0=CURRENT")
				b.mustManage("device", "identify", "cn1", "0000:2b:00.0=0000:2b:00.0")
				b.Pass(2 * time.Minute)
				b.wantStart(first, onBus("2b"))
				b.wantStart(second, onBus("3b"))
			})
		})
	}
}

func TestRenumberingThatFirstReachesAnOlderConductorGivesNoCardAway(t *testing.T) {
	runGPUs(t, []string{"1b slot=1", "2b slot=2"}, func(b bay) {
		first, second := b.Boot(b.at("1b")), b.Boot(b.at("2b"))
		b.setBootID("first")
		b.renumber(nil)
		b.Conductor.SetDatabaseFault(refuseCensus)
		b.setBootID("second")
		b.renumber(map[string]string{"1b": "2b", "2b": "3b"})
		b.Conductor.SetDatabaseFault(nil)
		b.Pass(2 * time.Minute)
		b.wantRefusal(second)
		b.wantFree()
		b.mustManage("device", "identify", "cn1", "0000:1b:00.0=0000:2b:00.0", "0000:2b:00.0=0000:3b:00.0")
		b.Pass(3 * time.Minute)
		b.wantStart(first, onBus("2b"))
		b.wantStart(second, onBus("3b"))
	})
}

func TestDisabledCardStaysDisabledAfterAnotherFunctionHadItsAddress(t *testing.T) {
	runGPUs(t, []string{"1b serial=a", "3b serial=c"}, func(b bay) {
		b.mustManage("device", "disable", "cn1", onBus("1b"), "--reason", "corrupts memory")
		b.host.Hardware.Devices = onBus("1b") + "  8086  1572  0200  i40e  0\n" + listGPUs("3b serial=c")
		b.renumber(nil)
		b.Pass(3 * time.Minute)
		b.host.Hardware.Devices += listGPUs("2b serial=a")
		b.renumber(nil)
		b.Pass(3 * time.Minute)
		b.wantFree("3b")
	})
}

func TestShiftOntoTheAddressOfALostCardIsDetected(t *testing.T) {
	runGPUs(t, []string{"1b", "2b", "3b"}, func(b bay) {
		first, second := b.Boot(b.at("1b")), b.Boot(b.at("2b"))
		b.replug("1b", "2b")
		b.Pass(3 * time.Minute)
		b.renumber(map[string]string{"1b": "2b", "2b": "3b"})
		b.wantFree()
		b.wantRefusal(second)
		b.mustManage("device", "identify", "cn1", "0000:1b:00.0=0000:2b:00.0", "0000:2b:00.0=0000:3b:00.0")
		b.Pass(3 * time.Minute)
		b.wantStart(first, onBus("2b"))
		b.wantStart(second, onBus("3b"))
	})
}

func TestDriveOfADefinedGuestIsNotErased(t *testing.T) {
	testcloud.Run(t, testcloud.Options{}, func(c *testcloud.Cloud) {
		hardware := testcloud.Drives(testcloud.Drive)
		hardware.Config += "adopt_nonempty = true\n"
		h := c.NewHost("cn1", hardware)
		data := []byte("of a stopped guest")
		c.Must(h.Drives.Write(testcloud.Drive, data, 8192))
		guest := c.NewServer()
		guest.DefineGuestWith(h, testcloud.Drive)
		h.StartAgent()
		c.Pass(10 * time.Minute)
		if !h.Drives.Holds(testcloud.Drive, data) {
			t.Fatal("the drive was erased")
		}
		if out := c.Manage("nvme", "list"); !strings.Contains(out.Stdout, guest.ID) {
			t.Errorf("nvme list does not name the guest: %+v", out)
		}
		guest.UndefineGuest()
		c.Pass(5 * time.Minute)
		if free := h.Provider(testcloud.Drive).Units().Free(); free != 1 || h.Drives.Holds(testcloud.Drive, data) {
			t.Errorf("without the definition, the drive has %d free units or its data", free)
		}
	})
}

func TestDefinitionFollowsARenumberingWhileOtherCardsAreUnidentified(t *testing.T) {
	runBay(t, testcloud.Hardware{Devices: listGPUs("1b") + listOtherGPUs("5b slot=1", "6b slot=2"), Config: allGPUs}, func(b bay) {
		b.Boot(b.at("1b"))
		b.renumber(map[string]string{"1b": "1c"})
		b.Pass(3 * time.Minute)
		b.NewServer().DefineGuestWith(b.host, onBus("5b"))
		b.Pass(3 * time.Minute)
		b.wantFree("6b")
		b.renumber(map[string]string{"5b": "6b", "6b": "5b"})
		b.Pass(3 * time.Minute)
		b.wantFree("5b")
		b.mustManage("device", "identify", "cn1", "0000:1b:00.0=0000:1c:00.0")
		b.Pass(3 * time.Minute)
		b.wantFree("5b")
	})
}

func TestCardThatAnEarlierReleaseStoredAtAnotherModelsAddressKeepsItsHolder(t *testing.T) {
	runBay(t, testcloud.Hardware{Devices: listGPUs("1b slot=1") + listOtherGPUs("2b slot=2"), Config: allGPUs}, func(b bay) {
		b.Exec("CREATE TABLE saved AS SELECT * FROM go_cyborg_registers")
		b.renumber(map[string]string{"1b": "2b", "2b": "3b"})
		b.Pass(2 * time.Minute)
		s := b.Boot(b.at("2b"))
		b.host.StopAgent()
		b.Exec("DELETE FROM go_cyborg_registers") // the earlier release has not updated it
		b.Exec("INSERT INTO go_cyborg_registers SELECT * FROM saved")
		b.host.StartAgent()
		b.Pass(3 * time.Minute)
		b.wantStart(s, onBus("2b"))
		b.wantFree("3b")
	})
}
