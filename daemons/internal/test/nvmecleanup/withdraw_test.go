package nvmecleanup_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/agent/nvmedriver/simhost"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/rpc"
)

const unknownData = "the only copy"

// wantWithdrawn checks that the drive at slotOne keeps unknownData and cannot be bound.
func (w *world) wantWithdrawn() {
	w.t.Helper()
	w.want(reconcile.StatePendingCleaning, 1)
	w.says("withdrawn:")
	w.says("cyborg-agent nvme adopt " + slotOne + " --serial S1")
	if _, state := w.bindOn(hostname, slotOne); state == arq.Bound || !w.host.Holds(slotOne, []byte(unknownData)) {
		w.t.Errorf("the drive was bound or erased; the request is %s", state)
	}
}

func TestDriveWrittenWhileTheAgentWasDownWaitsForAdoption(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ stateLost, oldConductor bool }{{false, false}, {true, false}, {false, true}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", tt), func(t *testing.T) {
			withDrive(t, nvmesim.Config{}, func(w *world) {
				w.withoutRecords.Store(tt.oldConductor)
				w.agent.end()
				if tt.stateLost {
					w.loseStateDirectory()
				}
				w.host.Reboot()
				w.check(w.host.Write(slotOne, []byte(unknownData), 0))
				w.startAgent()
				pass(time.Second)
				w.wantWithdrawn()
				w.loseStateDirectory()
				w.startAgent()
				pass(3 * time.Minute)
				w.wantWithdrawn()
				w.check(w.drives.Adopt(w.t.Context(), slotOne, "S1"))
				pass(3 * time.Minute)
				w.want(reconcile.StateAvailable, 0)
				if w.host.Holds(slotOne, []byte(unknownData)) {
					w.t.Error("the adopted drive was not erased")
				}
			})
		})
	}
}

func TestLostStateDirectoryWithdrawsNoUntouchedDrive(t *testing.T) {
	withDrive(t, nvmesim.Config{SanitizeCrypto: true}, func(w *world) {
		w.loseStateDirectory()
		w.host.Reboot()
		w.listFails.Store(true)
		w.startAgent()
		pass(2 * time.Minute)
		w.listFails.Store(false)
		pass(3 * time.Minute)
		w.want(reconcile.StateAvailable, 0)
		w.wantRecords(1)
	})
}

func TestForcedDriveGetsAFingerprint(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		w.forced()
		w.check(w.host.Write(slotOne, []byte(unknownData), 0))
		pass(2 * time.Minute)
		w.wantWithdrawn()
	})
}

func TestBindThatBeatsAWithdrawalKeepsTheDrive(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		w.agent.end()
		requests := make(chan string, 1)
		w.beforeWithdraw = func() { requests <- w.bind() }
		w.check(w.host.Write(slotOne, []byte(unknownData), 0))
		w.startAgent()
		pass(time.Second)
		w.want(reconcile.StateAllocated, 1)
		w.unbind(<-requests)
		pass(3 * time.Minute)
		w.want(reconcile.StateAvailable, 0)
	})
}

func TestGuestThatComesAndGoesWithinOnePassCausesNoWithdrawal(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		w.agent.end()
		w.beforeList = sync.OnceFunc(func() {
			request := w.bind()
			w.check(w.host.Write(slotOne, []byte(unknownData), 0))
			w.unbind(request)
		})
		w.startAgent()
		pass(3 * time.Minute)
		w.want(reconcile.StateAvailable, 0)
		w.wantRecords(2)
	})
}

func TestGuestThatStartsDuringAPassIsNotHostUse(t *testing.T) {
	t.Parallel()
	for user, use := range map[string]func(*simhost.Host, string, string) error{"guest": (*simhost.Host).Assign, "md0": (*simhost.Host).Activate} {
		t.Run(user, func(t *testing.T) {
			withDrive(t, nvmesim.Config{}, func(w *world) {
				w.agent.end()
				w.beforeList = sync.OnceFunc(func() {
					w.bind()
					w.check(use(w.host, slotOne, user))
				})
				w.startAgent()
				pass(time.Second)
				if reason := w.drives.Drives()[0].Reason; reason != "" {
					w.t.Errorf("got reason %q, want none", reason)
				}
			})
		})
	}
}

func TestEraseCommandAndBindExcludeEachOther(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		ctx := rpc.WithRequest(w.t.Context(), rpc.AdminContext())
		w.check(w.drives.Erase(ctx, slotOne, "S1"))
		if _, state := w.bindOn(hostname, slotOne); state == arq.Bound {
			w.t.Fatal("a drive that waits for its erase was bound")
		}
		pass(150 * time.Second)
		w.bind() // the agent's last snapshot still says available
		if err := w.drives.Erase(ctx, slotOne, "S1"); err == nil {
			w.t.Error("the erase of an allocated drive was accepted")
		}
		pass(2 * time.Minute)
		w.want(reconcile.StateAllocated, 1)
		w.wantRecords(2)
	})
}
