package instances_test

import (
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

// In these tests, servers have lost their ARQs and allocations, and the agent is silent. A restore that binds a vGPU then ends with
// the error "the ARQs are restored", because only the agent can create the mediated device.

func TestVGPUIsNotBoundAgainWhileOnlyNovaKnowsANewerServer(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		s, others := b.loseARQOnFullCard()
		restore := b.backUpWithPlacement()
		newer := b.bootStopped(b.host.Provider(testcloud.MdevParent))
		mdev := newer.ARQs()[0].Handle.UUID
		restore()
		others[0].Delete()
		b.Pass(3 * time.Minute)
		b.host.StopAgent()

		b.wantRestoreError("server "+newer.ID+" may have a unit of", s)
		b.host.StartAgent()
		b.mustManage("arq", "restore", s.ID, "--dry-run")
		b.host.StopAgent()
		b.wantRestoreError("the ARQs are restored", newer, "--device", mdev)
		b.wantRestoreError("the ARQs are restored", s)
		b.host.StartAgent()
		b.mustManage("arq", "restore", s.ID) // creates the vGPU
		b.wantDifferentVGPUs(s, newer)
	})
}

func TestVGPUOfARunningServerIsKnownFromItsRecordAlone(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		s, others := b.loseARQOnFullCard()
		neighbor := b.bootStopped(b.host.Provider(testcloud.MdevParent)) // takes the recorded vGPU
		want := neighbor.ARQs()[0].Handle.UUID
		b.setRunning(neighbor)
		b.Must(neighbor.DeleteARQs())
		b.Must(neighbor.Allocate())
		others[0].Delete()
		b.Pass(3 * time.Minute)
		b.host.StopAgent()

		b.wantRestoreError("the ARQs are restored", s)
		b.wantRestoreError("the ARQs are restored", neighbor)
		if got := neighbor.ARQs()[0].Handle.UUID; got != want {
			b.Errorf("the neighbor has vGPU %s, want %s", got, want)
		}
	})
}

func TestVGPUIsNoSpareWhileOnlyNovaKnowsANewerServer(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		card := b.host.Provider(testcloud.MdevParent)
		b.completeRecords(b.bootStopped(card)) // puts the device profile into the backup
		restore := b.backUpWithPlacement()
		s := b.bootStopped(b.host.Provider(secondMdevParent))
		newer := b.bootStopped(card)
		b.setRunning(newer)
		mdev := newer.ARQs()[0].Handle.UUID
		restore()
		b.Pass(3 * time.Minute)
		b.host.StopAgent()

		b.wantRestoreError("server "+newer.ID+" may have a unit of", s, "--spare", mdev)
		b.setStatus(newer, "ERROR", "") // its guest stays on
		b.mustManage("device", "enable", card.Device().UUID)
		b.wantRestoreError("server "+newer.ID+" may have a unit of", s, "--spare", mdev)
		b.setStatus(newer, "SHUTOFF", "")
		b.mustManage("device", "enable", card.Device().UUID) // the refusal has disabled it
		b.mustManage("arq", "restore", s.ID, "--spare", mdev, "--dry-run")
		b.host.StartAgent()
		b.mustManage("arq", "restore", newer.ID)
		b.mustManage("arq", "restore", s.ID)
	})
}

func TestVGPUIsBoundAgainOnceNovaListsAllServers(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		s, others := b.loseARQOnFullCard()
		b.host.StopAgent()

		b.Nova.Update(others[0].ID, func(n *testcloud.NovaServer) { n.HidesHost = true }) // as in a cell that is down
		b.wantRestoreError("try again when all cells answer", s)
		b.Nova.Update(others[0].ID, func(n *testcloud.NovaServer) { n.HidesHost = false })
		b.wantRestoreError("the ARQs are restored", s)
	})
}
