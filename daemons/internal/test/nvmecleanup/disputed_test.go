package nvmecleanup_test

import (
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

// loseSwap swaps the drives of the servers in slotOne and slotTwo, starts their guests before the agent, and restores a backup
// from before the swap. Only the first server has a definition.
func (w *world) loseSwap(inSlotOne, inSlotTwo *testcloud.Server) {
	restore := w.backupAll()
	w.rebootWith(map[string]string{slotOne: slotTwo, slotTwo: slotOne}, func() {})
	inSlotOne.DefineGuest(w.Host)
	w.rebootWith(nil, func() {
		w.Must(w.Drives.Assign(slotTwo, inSlotOne.ID))
		w.Must(w.Drives.Assign(slotOne, inSlotTwo.ID))
	})
	w.settle(2 * time.Minute)
	w.restoreAndRestart(restore)
}

func (w *world) shelveAndErase(s *testcloud.Server) {
	w.Nova.Update(s.ID, func(n *testcloud.NovaServer) { n.Status, n.Host, n.Node = "SHELVED_OFFLOADED", "", "" })
	w.Must(s.DeleteARQs())
	w.Must(s.Allocate())
	w.settle(6 * time.Minute)
}

func (w *world) unshelveOn(s *testcloud.Server, address string) {
	w.Must(s.Allocate(w.Provider(address)))
	s.RunOn(w.Host)
	w.Must(s.Bind(w.Provider(address)))
	w.Must(w.Drives.Write(address, []byte(s.ID), 8192))
	w.settle(3 * time.Minute)
}

// exchangeDrives gives each of the servers in slotOne and slotTwo the other's erased drive.
func (w *world) exchangeDrives(inSlotOne, inSlotTwo *testcloud.Server) {
	w.shelveAndErase(inSlotOne)
	w.shelveAndErase(inSlotTwo)
	w.unshelveOn(inSlotOne, slotTwo)
	w.unshelveOn(inSlotTwo, slotOne)
}

func (w *world) showSerials() {
	w.Drives.Leave(slotOne)
	w.Drives.Leave(slotTwo)
	w.settle(5 * time.Minute)
}

func TestEarlierBindDoesNotHideALostSwap(t *testing.T) {
	withStoppedServers(t, func(w *world, first, second *testcloud.Server) {
		w.exchangeDrives(first, second)
		w.loseSwap(second, first)
		w.wantNoStart(first)
		w.wantNoStart(second)

		w.showSerials()
		w.wantOwnDrive(first, slotOne)
		w.wantOwnDrive(second, slotTwo)
	})
}

func TestStaleDefinitionOfAServerWithAnIdentifiedDriveDisputesNothing(t *testing.T) {
	withStoppedServers(t, func(w *world, first, second *testcloud.Server) {
		w.exchangeDrives(first, second)
		first.DefineGuestWith(w.Host, slotOne)
		w.rebootWith(nil, func() { w.Must(w.Drives.Assign(slotOne, second.ID)) })
		w.settle(3 * time.Minute)
		w.wantOwnDrive(second, slotOne)
		w.wantOwnDrive(first, slotTwo)
		first.UndefineGuest()
	})
}

func TestDisputeOutlastsTheOtherServerAndNamesBothDrives(t *testing.T) {
	withStoppedServers(t, func(w *world, first, second *testcloud.Server) {
		w.loseSwap(first, second)
		second.Delete()
		w.settle(3 * time.Minute)
		w.wantNoStart(first)
		if out := w.Manage("audit"); !strings.Contains(out.Stdout, slotOne+", "+slotTwo) {
			w.Errorf("audit gives %+v, want both addresses", out)
		}

		w.showSerials()
		w.wantOwnDrive(first, slotTwo)
	})
}

func TestDefinitionOfADeletedServerDisputesADriveUntilItIsRemoved(t *testing.T) {
	withStoppedServers(t, func(w *world, first, _ *testcloud.Server) {
		deleted := w.NewServer()
		deleted.Delete()
		deleted.DefineGuestWith(w.Host, slotOne)
		startGuest := func() { w.Must(w.Drives.Assign(slotOne, first.ID)) }
		w.rebootWith(nil, startGuest)
		w.settle(3 * time.Minute)
		w.wantNoStart(first)
		if out := w.Manage("audit"); !strings.Contains(out.Stdout, "only then remove") {
			w.Errorf("audit gives %+v, want advice on the definition", out)
		}

		w.showSerials()
		deleted.UndefineGuest()
		w.rebootWith(nil, startGuest)
		w.settle(3 * time.Minute)
		w.wantOwnDrive(first, slotOne)
	})
}
