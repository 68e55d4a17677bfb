package replacement_test

import (
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/test/scene"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

// runWithUnrestoredNeighbor runs a test with a stopped server whose card has died. The database has lost a running server on the
// only other card.
func runWithUnrestoredNeighbor(t *testing.T, test func(b scene.Bay, s, neighbor *testcloud.Server)) {
	scene.RunBay(t, scene.DescribeTwoMdevParents(), func(b scene.Bay) {
		s := b.BootStopped(b.Host.Provider(testcloud.MdevParent))
		b.CompleteRecords(s)
		restore := b.Backup()
		neighbor := b.BootStopped(b.Host.Provider(scene.SecondMdevParent))
		scene.SetRunning(b, neighbor)
		restore()
		putBack := b.Host.PullCard(testcloud.MdevParent)
		b.Pass(3 * time.Minute)

		test(b, s, neighbor)
		putBack()
		b.WantRestart(s, scene.SecondMdevParent)
	})
}

func TestReplaceAndRestoreRefuseTheSameSpareUntilItsUserIsRestored(t *testing.T) {
	runWithUnrestoredNeighbor(t, func(b scene.Bay, s, neighbor *testcloud.Server) {
		refusal := "instance " + neighbor.ID + " uses it without an ARQ"
		handle := b.Host.Provider(scene.SecondMdevParent).Device().Deployables[0].Handles[0].UUID
		b.WantRestoreError(refusal, s, "--spare", handle, "--dry-run")
		wantReplaceError(b, refusal, testcloud.MdevParent, "--wait", "0")

		b.MustManage("arq", "restore", neighbor.ID)
		b.ReplaceAt(testcloud.MdevParent)
		scene.WantDifferentVGPUs(b, s, neighbor)
	})
}

func TestReplaceAsksNovaForTheUsersOfASpareIfTheAgentIsSilent(t *testing.T) {
	runWithUnrestoredNeighbor(t, func(b scene.Bay, s, neighbor *testcloud.Server) {
		b.Must(neighbor.Allocate())
		b.Host.StopAgent()
		wantReplaceError(b, "server "+neighbor.ID+" may have a unit of", testcloud.MdevParent, "--wait", "0")

		b.Host.StartAgent()
		b.MustManage("arq", "restore", neighbor.ID)
		b.Host.StopAgent()
		scene.WantOutput(b.Cloud, "device replace cn1 "+testcloud.MdevParent+" --dry-run", 0, "would get", "gave no complete answer")
		b.Host.StartAgent()
		b.ReplaceAt(testcloud.MdevParent)
		scene.WantDifferentVGPUs(b, s, neighbor)
	})
}

func TestSpareOfAServerThatHasLeftIsTakenFromItsAllocation(t *testing.T) {
	scene.RunCards(t, "", scene.ListGPUs("1b slot=1", "1c slot=2"), func(b scene.Bay) {
		scene.CreateFlavorProfile(b, b.At("1b"))
		s := b.BootStopped(b.At("1b"))
		deleted := b.Boot(b.At("1c"))
		deleted.Delete()
		b.Pass(3 * time.Minute)
		b.Must(deleted.Allocate(b.At("1c"))) // as in a restored Placement
		putBack := b.Host.PullCard(scene.OnBus("1b"))
		b.Must(s.DeleteARQs())
		b.Pass(3 * time.Minute)

		b.MustManage("arq", "restore", s.ID, "--spare", scene.OnBus("1c"))
		b.Must(deleted.Allocate())
		putBack()
		b.WantRestart(s, scene.OnBus("1c"))
	})
}

func TestSpareInAnOutdatedDefinitionIsTakenAfterAHardReboot(t *testing.T) {
	scene.RunBay(t, scene.DescribeTwoMdevParents(), func(b scene.Bay) {
		moved := b.BootStopped(b.Host.Provider(scene.SecondMdevParent))
		b.ReplaceWorkingDevice(scene.SecondMdevParent, testcloud.MdevParent)
		s := b.BootStopped(b.Host.Provider(testcloud.MdevParent))
		b.MustManage("device", "disable", "cn1", testcloud.MdevParent)

		wantReplaceError(b, "hard-reboot it", testcloud.MdevParent, "--server", s.ID)
		b.WantRestart(moved, testcloud.MdevParent)
		b.ReplaceAt(testcloud.MdevParent, "--server", s.ID)
		b.WantRestart(s, scene.SecondMdevParent)
	})
}
