package restore_test

import (
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/test/scene"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

// In these tests, servers have lost their ARQs and allocations, and the agent is silent. A restore that binds a vGPU then ends with
// the error "the ARQs are restored", because only the agent can create the mediated device.

func TestVGPUIsNotBoundAgainWhileOnlyNovaKnowsANewerServer(t *testing.T) {
	scene.RunBay(t, scene.DescribeTwoMdevParents(), func(b scene.Bay) {
		s, others := loseARQOnFullCard(b)
		restore := backUpWithPlacement(b)
		newer := takeRecordedVGPU(b)
		mdev := newer.ARQs()[0].Handle.UUID
		restore()
		others[0].Delete()
		b.Pass(3 * time.Minute)
		b.Host.StopAgent()

		b.WantRestoreError("server "+newer.ID+" may have a unit of", s)
		b.Host.StartAgent()
		b.MustManage("arq", "restore", s.ID, "--dry-run")
		b.Host.StopAgent()
		b.WantRestoreError("the ARQs are restored", newer, "--device", mdev)
		b.WantRestoreError("the ARQs are restored", s)
		b.Host.StartAgent()
		b.MustManage("arq", "restore", s.ID) // creates the vGPU
		scene.WantDifferentVGPUs(b, s, newer)
	})
}

func TestVGPUOfARunningServerIsKnownFromItsRecordAlone(t *testing.T) {
	scene.RunBay(t, scene.DescribeTwoMdevParents(), func(b scene.Bay) {
		s, others := loseARQOnFullCard(b)
		neighbor := takeRecordedVGPU(b)
		want := neighbor.ARQs()[0].Handle.UUID
		scene.SetRunning(b, neighbor)
		b.Must(neighbor.DeleteARQs())
		b.Must(neighbor.Allocate())
		others[0].Delete()
		b.Pass(3 * time.Minute)
		b.Host.StopAgent()

		b.WantRestoreError("the ARQs are restored", s)
		b.WantRestoreError("the ARQs are restored", neighbor)
		if got := neighbor.ARQs()[0].Handle.UUID; got != want {
			b.Errorf("the neighbor has vGPU %s, want %s", got, want)
		}
	})
}

func TestVGPUIsNoSpareWhileOnlyNovaKnowsANewerServer(t *testing.T) {
	scene.RunBay(t, scene.DescribeTwoMdevParents(), func(b scene.Bay) {
		card := b.Host.Provider(testcloud.MdevParent)
		b.CompleteRecords(b.BootStopped(card)) // puts the device profile into the backup
		restore := backUpWithPlacement(b)
		s := b.BootStopped(b.Host.Provider(scene.SecondMdevParent))
		newer := b.BootStopped(card)
		scene.SetRunning(b, newer)
		mdev := newer.ARQs()[0].Handle.UUID
		restore()
		b.Pass(3 * time.Minute)
		b.Host.StopAgent()

		b.WantRestoreError("server "+newer.ID+" may have a unit of", s, "--spare", mdev)
		b.SetStatus(newer, "ERROR", "") // its guest stays on
		b.MustManage("device", "enable", card.Device().UUID)
		b.WantRestoreError("server "+newer.ID+" may have a unit of", s, "--spare", mdev)
		b.SetStatus(newer, "SHUTOFF", "")
		b.MustManage("device", "enable", card.Device().UUID) // the refusal has disabled it
		b.MustManage("arq", "restore", s.ID, "--spare", mdev, "--dry-run")
		b.Host.StartAgent()
		b.MustManage("arq", "restore", newer.ID)
		b.MustManage("arq", "restore", s.ID)
	})
}

func TestVGPUIsBoundAgainOnceNovaListsAllServers(t *testing.T) {
	scene.RunBay(t, scene.DescribeTwoMdevParents(), func(b scene.Bay) {
		s, others := loseARQOnFullCard(b)
		b.Host.StopAgent()

		b.Nova.Update(others[0].ID, func(n *testcloud.NovaServer) { n.HidesHost = true }) // as in a cell that is down
		b.WantRestoreError("try again when all cells answer", s)
		b.Nova.Update(others[0].ID, func(n *testcloud.NovaServer) { n.HidesHost = false })
		b.WantRestoreError("the ARQs are restored", s)
	})
}
