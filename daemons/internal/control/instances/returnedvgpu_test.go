package instances_test

import (
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/openstack/nova"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

// In these tests, a server's definition has a vGPU of a card that is in the server's bind history.

// moveVGPU replaces a server's vGPU, starts the server once, and returns the new mdev.
func (b bay) moveVGPU(s *testcloud.Server, from, to string) (mdev string) {
	b.Helper()
	b.replaceWorkingDevice(from, to)
	b.wantRestart(s, to)
	return s.ARQs()[0].Handle.UUID
}

func (b bay) setRunning(s *testcloud.Server) {
	b.setStatus(s, "ACTIVE", "")
	b.Nova.Update(s.ID, func(n *testcloud.NovaServer) { n.PowerState = nova.PowerRunning })
}

// backUpWithPlacement returns a function that restores both backups and waits for the host's report.
func (b bay) backUpWithPlacement() (restore func()) {
	restoreDatabase := b.Backup()
	restorePlacement := b.BackupPlacement()
	return func() {
		restoreDatabase()
		restorePlacement()
		b.Pass(3 * time.Minute)
	}
}

func TestRestoreWithoutABoundARQTakesNoVGPUOfAnotherServer(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		s := b.bootStopped(b.host.Provider(testcloud.MdevParent))
		b.completeRecords(s)
		recorded := b.moveVGPU(s, testcloud.MdevParent, secondMdevParent)
		restore := b.backUpWithPlacement()
		current := b.moveVGPU(s, secondMdevParent, testcloud.MdevParent)
		rival := b.bootStopped(b.host.Provider(secondMdevParent))
		rival.DefineGuestWith(b.host, recorded)
		restore()
		b.Must(s.DeleteARQs())

		b.wantRestoreError("has since gone to instance "+rival.ID, s)
		b.wantDisabled(testcloud.MdevParent, true)
		b.mustManage("arq", "restore", s.ID, "--device", current)
		b.mustManage("arq", "restore", rival.ID)
		b.wantRestart(s, testcloud.MdevParent)
	})
}

func TestEarlierVGPUOfARunningServerIsWithheld(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		s := b.bootStopped(b.host.Provider(testcloud.MdevParent))
		b.completeRecords(s)
		current := s.ARQs()[0].Handle.UUID
		b.moveVGPU(s, testcloud.MdevParent, secondMdevParent)
		restore := b.backUpWithPlacement()
		b.moveVGPU(s, secondMdevParent, testcloud.MdevParent)
		s.DefineGuestWith(b.host, current) // the move picks a random vGPU, which can be the first one
		b.setRunning(s)
		restore()

		b.wantRestoreError("its libvirt definition has mediated device "+current, s)
		b.wantDisabled(testcloud.MdevParent, true)
		b.mustManage("arq", "restore", s.ID, "--device", current)
		b.wantRestart(s, testcloud.MdevParent)
	})
}

func TestOtherVGPUOfTheRecordedCardIsWithheld(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		card := b.host.Provider(testcloud.MdevParent)
		s := b.bootStopped(card)
		b.completeRecords(s)
		restore := b.backUpWithPlacement()
		// A move to another card and back picks a random vGPU. A second server yields one that differs from the recorded one.
		other := b.Boot(card)
		current := other.ARQs()[0].Handle.UUID
		other.Delete()
		s.DefineGuestWith(b.host, current)
		restore()

		b.wantRestoreError("its libvirt definition has mediated device "+current, s)
		b.wantDisabled(testcloud.MdevParent, true)
		b.mustManage("arq", "restore", s.ID, "--device", current)
		b.wantRestart(s, testcloud.MdevParent)
		if got := s.ARQs()[0].Handle.UUID; got != current {
			b.Errorf("the server has vGPU %s, want %s", got, current)
		}
	})
}

func TestBoundHolderOfTheRecordedVGPUIsNoRival(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		newCard := b.host.Provider(secondMdevParent)
		s := b.bootStopped(b.host.Provider(testcloud.MdevParent))
		b.completeRecords(s)
		b.replaceWorkingDevice(testcloud.MdevParent, secondMdevParent)
		var fillers []*testcloud.Server // leave only the recorded vGPU for the next bind
		for range newCard.Units().Free() {
			fillers = append(fillers, b.Boot(newCard))
		}
		b.Must(s.DeleteARQs())
		b.Must(s.Allocate())
		holder := b.bootStopped(newCard)
		fillers[0].Delete()
		b.Pass(3 * time.Minute)

		b.mustManage("arq", "restore", s.ID)
		b.wantDifferentVGPUs(s, holder)
		b.wantRestart(s, secondMdevParent)
	})
}

func TestHardRebootEndsTheRefusalOfAServerThatRunsOnItsOldVGPU(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		s := b.bootStopped(b.host.Provider(testcloud.MdevParent))
		b.completeRecords(s)
		b.replaceWorkingDevice(testcloud.MdevParent, secondMdevParent)
		b.setRunning(s)

		b.wantRestoreError("run openstack server reboot --hard "+s.ID, s)
		b.wantRestart(s, secondMdevParent)
		b.wantDisabled(testcloud.MdevParent, true) // only an operator enables it
	})
}

func TestHolderOfTheSameVGPUIsARival(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		s := b.bootStopped(b.host.Provider(testcloud.MdevParent))
		b.completeRecords(s)
		b.replaceWorkingDevice(testcloud.MdevParent, secondMdevParent)
		shared := s.ARQs()[0].Handle
		holder := b.bootStopped(b.host.Provider(secondMdevParent))
		b.Exec("UPDATE extended_accelerator_requests SET attach_handle_id = ? WHERE instance_uuid = ?", shared.ID, holder.ID)
		holder.DefineGuestWith(b.host, shared.UUID)

		b.wantRestoreError("has since gone to instance "+holder.ID, s)
		holder.Delete()
		b.mustManage("arq", "restore", s.ID)
	})
}
