package instances_test

import (
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

const (
	damageStatus   = "UPDATE go_cyborg_hardware SET status = '{'"
	damageRegister = "UPDATE go_cyborg_registers SET register = '{'"
)

func TestUnreadableStatusDelaysAnEraseUntilTheNextInspection(t *testing.T) {
	runBay(t, testcloud.Drives(testcloud.Drive), func(b bay) {
		server, data := b.Boot(b.at("01")), []byte("of the tenant")
		b.Must(b.host.Drives.Write(testcloud.Drive, data, 8192))
		b.Pass(time.Minute)
		b.Conductor.SetDatabaseFault(func(at store.Point) error {
			if at.Op == "SaveInspection" {
				return testcloud.ErrCrashed
			}
			return nil
		})
		b.Exec(damageStatus)
		server.Delete()
		b.Pass(time.Minute)
		b.host.StartAgent() // its census alone does not restore the guests
		b.Pass(time.Minute)
		if !b.host.Drives.Holds(testcloud.Drive, data) {
			t.Error("the drive was erased, want the erase to wait")
		}
		wantOutput(b.Cloud, "nvme list", 0, "hardware status of the host cannot be read")

		b.Conductor.SetDatabaseFault(nil)
		b.Pass(3 * time.Minute)
		b.wantFree("01")
		b.wantProblem()
	})
}

func TestUnreadableStatusHidesNoMismatch(t *testing.T) {
	runGPUs(t, []string{"0b", "1b", "2b"}, func(b bay) {
		unaffected, moved := b.Boot(b.at("0b")), b.Boot(b.at("1b"))
		b.renumber(map[string]string{"1b": "2b", "2b": "3b"})
		b.Exec(damageStatus)
		b.wantRefusal(moved)
		b.wantProblem("cannot be read", "next report rewrites it")

		b.Pass(time.Minute)
		b.wantStart(unaffected, onBus("0b"))
		b.wantRefusal(moved)
		b.wantFree()
		moved.Delete()
	})
}

func TestUnreadableStatusHidesNoGuestAndIsRewrittenByAnUnchangedHost(t *testing.T) {
	runGPUs(t, []string{"1b slot=1", "2b slot=2"}, func(b bay) {
		b.NewServer().DefineGuestWith(b.host, onBus("1b"))
		b.Pass(5 * time.Minute)
		b.Exec(damageStatus)
		wantRefusedBind(b.Cloud, b.at("1b"))

		b.Pass(time.Minute)
		b.wantFree("2b")
		b.wantStart(b.Boot(b.at("2b")), onBus("2b"))
	})
}

func TestOperatorDiscardsAnUnreadableStatusOnlyIfNoInspectionWillCome(t *testing.T) {
	runGPUs(t, []string{"1b slot=1"}, func(b bay) {
		server := b.Boot(b.at("1b"))
		b.host.StopAgent()
		b.Exec(damageStatus + ", has_unusable = TRUE")
		b.wantProblem("device acknowledge cn1 " + onBus("1b"))
		if out := b.Manage("device", "acknowledge", "cn1", onBus("1b")); !strings.Contains(out.Stderr, "start its agent") {
			t.Errorf("device acknowledge: %+v, want the advice to start the agent", out)
		}
		b.Exec("UPDATE go_cyborg_hardware SET inspected_at = '1999-01-01 00:00:00'") // as under a Python agent
		b.mustManage("device", "acknowledge", "cn1", onBus("1b"))
		b.wantStart(server, onBus("1b"))
	})
}

func TestUnreadableRegisterIsRebuiltInTheSameBoot(t *testing.T) {
	runBay(t, testcloud.StandardHardware(), func(b bay) {
		b.setBootID("first")
		b.host.StartAgent()
		b.Pass(3 * time.Minute)
		server := b.Boot(b.at("01"), b.at("1b"), b.host.Provider(testcloud.VirtualFunction1))
		b.Exec(damageRegister)
		b.host.StartAgent()
		b.Pass(time.Second)
		b.wantStart(server, testcloud.Drive, testcloud.GPU, testcloud.VirtualFunction1)
		b.wantProblem()
	})
}

func TestUnreadableRegisterAfterABootWaitsForTheOperator(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ held, free string }{"swapped": {"2b", "1b"}, "unmoved": {"1b", "2b"}} {
		t.Run(name, func(t *testing.T) {
			runGPUs(t, []string{"1b slot=1", "2b slot=2"}, func(b bay) {
				server := b.Boot(b.at("1b"))
				b.Exec(damageRegister)
				b.setBootID("second")
				b.renumber(map[string]string{"1b": c.held, "2b": c.free})
				b.Pass(3 * time.Minute)
				b.wantRefusal(server)
				b.wantFree()

				b.mustManage("device", "identify", "cn1", onBus("1b")+"="+onBus(c.held))
				b.Pass(2 * time.Minute)
				b.wantStart(server, onBus(c.held))
				b.wantFree(c.free)
				b.wantProblem()
			})
		})
	}
}

func TestUnreadableRegisterOfFreeCardsNeedsNoOperator(t *testing.T) {
	runGPUs(t, []string{"1b slot=1", "2b slot=2"}, func(b bay) {
		b.Exec(damageRegister)
		b.renumber(map[string]string{"1b": "2b", "2b": "3b"})
		b.Pass(2 * time.Minute)
		b.wantFree("2b", "3b")
	})
}
