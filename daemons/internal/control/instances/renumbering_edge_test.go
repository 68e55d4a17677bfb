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
		if out := c.Manage("host", "show", h.Name); !strings.Contains(out.Stdout, "then remove the guest") {
			t.Errorf("host show gives no remedy: %+v", out)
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
	runTwoModels(t, func(b bay) {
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

// runTwoModels runs a test on a host with a card on bus 1b and one of another model on bus 2b.
func runTwoModels(t *testing.T, test func(b bay)) {
	runBay(t, testcloud.Hardware{Devices: listGPUs("1b slot=1") + listOtherGPUs("2b slot=2"), Config: allGPUs}, test)
}

// shiftUnderEarlierRelease moves the cards to the buses 2b and 3b while the conductor stores no census.
func (b bay) shiftUnderEarlierRelease() {
	b.renumberUnderEarlierRelease(map[string]string{"1b": "2b", "2b": "3b"})
}

func (b bay) renumberUnderEarlierRelease(buses map[string]string) {
	b.setBootID("first")
	b.renumber(nil)
	b.Conductor.SetDatabaseFault(refuseCensus)
	b.setBootID("second")
	b.renumber(buses)
	b.Pass(2 * time.Minute)
}

// upgrade lets the conductor store censuses again. The second census must reach the same result as the first.
func (b bay) upgrade() {
	b.Conductor.SetDatabaseFault(nil)
	for range 2 {
		b.host.StopAgent()
		b.host.StartAgent()
		b.Pass(2 * time.Minute)
	}
}

func TestHeldCardThatMovedToAnotherModelsAddressWaitsForTheOperator(t *testing.T) {
	runTwoModels(t, func(b bay) {
		s := b.Boot(b.at("1b"))
		b.shiftUnderEarlierRelease()
		b.upgrade()
		b.wantFree("3b")
		b.wantRefusal(s)
		b.mustManage("device", "identify", "cn1", "0000:1b:00.0=0000:2b:00.0")
		b.Pass(3 * time.Minute)
		b.wantStart(s, onBus("2b"))
		b.wantFree("3b")
		b.wantProblem()
	})
}

func TestCardThatAnEarlierReleaseBoundAtTwoAddressesWaitsForTheOperator(t *testing.T) {
	runTwoModels(t, func(b bay) {
		first := b.Boot(b.at("1b"))
		b.shiftUnderEarlierRelease()
		second := b.Boot(b.at("2b"))
		b.upgrade()
		b.wantRefusal(first)
		b.wantRefusal(second)
		b.mustManage("device", "identify", "cn1", "0000:1b:00.0=absent", "0000:2b:00.0=0000:2b:00.0")
		b.Pass(3 * time.Minute)
		b.wantStart(second, onBus("2b"))
		b.wantFree("3b")
	})
}

func TestDisabledCardStaysDisabledAfterAShiftUnderAnEarlierRelease(t *testing.T) {
	for name, c := range map[string]struct{ disabled, movedTo, healthy string }{
		"it takes another model's address": {"1b", "2b", "3b"},
		"another model takes its address":  {"2b", "3b", "2b"},
	} {
		t.Run(name, func(t *testing.T) {
			runTwoModels(t, func(b bay) {
				b.mustManage("device", "disable", "cn1", onBus(c.disabled), "--reason", "corrupts memory")
				b.shiftUnderEarlierRelease()
				b.upgrade()
				if b.at(c.movedTo).Units().Free() > 0 {
					t.Error("the disabled card is schedulable")
				}
				b.wantProblem("changed under an earlier release")
				stored := b.findUnidentified()
				b.mustManage("device", "identify", "cn1", stored+"="+onBus(c.movedTo))
				b.Pass(3 * time.Minute)
				b.wantFree(c.healthy)
			})
		})
	}
}

func TestCardThatWasDisabledAfterAShiftUnderAnEarlierReleaseStaysDisabled(t *testing.T) {
	runTwoModels(t, func(b bay) {
		b.shiftUnderEarlierRelease()
		b.mustManage("device", "disable", "cn1", onBus("2b"), "--reason", "corrupts memory")
		b.upgrade()
		b.wantFree()
		b.mustManage("device", "identify", "cn1", onBus("2b")+"="+onBus("2b"))
		b.mustManage("device", "acknowledge", "cn1", onBus("1b")) // the earlier release has reported it as lost
		b.Pass(3 * time.Minute)
		b.wantFree("3b")
		b.wantProblem()
	})
}

func TestDisabledCardBetweenOtherModelsStaysDisabledAfterAShiftUnderAnEarlierRelease(t *testing.T) {
	devices := listGPUs("1b slot=1") + listOtherGPUs("2b slot=2") + listGPUs("3b slot=3")
	runBay(t, testcloud.Hardware{Devices: devices, Config: allGPUs}, func(b bay) {
		b.mustManage("device", "disable", "cn1", onBus("2b"), "--reason", "corrupts memory")
		b.renumberUnderEarlierRelease(map[string]string{"1b": "2b", "2b": "3b", "3b": "4b"})
		b.upgrade()
		if b.at("3b").Units().Free() > 0 {
			t.Error("the disabled card is schedulable")
		}
		b.mustManage("device", "identify", "cn1", onBus("2b")+"="+onBus("3b"))
		b.Pass(3 * time.Minute)
		b.wantFree("2b", "4b")
	})
}

// The card that arrives at the disabled device's address is doubted together with each model.
func TestDoubtAboutOneModelDoesNotSpreadToAnotherAfterAShiftUnderAnEarlierRelease(t *testing.T) {
	devices := listGPUs("1b slot=1") + listOtherGPUs("2b slot=2", "3b slot=3")
	runBay(t, testcloud.Hardware{Devices: devices, Config: allGPUs}, func(b bay) {
		b.mustManage("device", "disable", "cn1", onBus("1b"), "--reason", "corrupts memory")
		b.mustManage("device", "disable", "cn1", onBus("3b"), "--reason", "overheats")
		b.renumberUnderEarlierRelease(map[string]string{"1b": "4b", "2b": "1b", "3b": "5b"})
		b.upgrade()
		b.wantFree()
		b.wantProblem("slot 1 may now be 0000:1b:00.0 or 0000:4b:00.0 compare", "slot 3 may now be 0000:1b:00.0 or 0000:5b:00.0 compare")
	})
}

// findUnidentified returns the stored address in the host's advice to run device identify.
func (b bay) findUnidentified() string {
	_, advice, _ := strings.Cut(b.listProblems(), "device identify cn1 ")
	address, _, _ := strings.Cut(advice, "=")
	return address
}

func TestCardThatAnEarlierReleaseStoredAtANewAddressKeepsItsHolder(t *testing.T) {
	runTwoModels(t, func(b bay) {
		b.shiftUnderEarlierRelease()
		s := b.Boot(b.at("3b"))
		b.upgrade()
		b.wantStart(s, onBus("3b"))
		b.wantFree("2b")
	})
}
