package storetest

import (
	"sync"
	"testing"

	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/hardware"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/internal/erasepolicy"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
)

// insertCardWithVF stores a card that waits for its first cleanup, and a free virtual function of it.
func (f *fixture) insertCardWithVF() (card, vf reconcile.Device) {
	card = f.device(1, 1)
	card.StdBoardInfo = new(arq.AddCleanerMark(""))
	card.State = reconcile.StatePendingCleaning
	stored := f.insert(card, f.device(2, 1))
	parent, _ := arq.UseOf(arq.HandlePCI, stored[0].Deployables[0].Handles[0].Info, "")
	child, _ := arq.UseOf(arq.HandlePCI, stored[1].Deployables[0].Handles[0].Info, "")
	f.ok(f.SaveTopology(f.ctx, f.host, pci.NewTopology([]pci.Device{{Address: parent.Address}, {Address: child.Address, Parent: &parent.Address}})))

	return stored[0], stored[1]
}

func (f *fixture) saveCause(d reconcile.Device, isPrecaution bool) {
	f.Helper()
	f.ok(f.SaveCleanupCause(f.ctx, f.host, hardware.CleanupCause{Device: d.UUID, IsPrecaution: isPrecaution}))
}

func (f *fixture) wantBlockedByCard(vf reconcile.Device) {
	f.Helper()
	f.wantBindRefused(f.setBinds(vf, uuid.NewString(), 1)[0], "physical function and its virtual function")
}

func precautionYieldsToVFs(t *testing.T, target Target) {
	f := newFixture(t, target, nil)
	card, vf := f.insertCardWithVF()
	f.saveCause(card, true) // a new card never becomes a precaution
	f.wantBlockedByCard(vf)

	for name, end := range map[string]func(){
		"the agent finds a use":    func() { f.saveCause(card, false) },
		"the card is marked dirty": func() { f.ok(f.DoubtDevice(f.ctx, card.UUID, "used")) },
		"the cleanup is interrupted": func() {
			attempt := uuid.NewString()
			f.ok(f.BeginCleanup(f.ctx, card.UUID, attempt))
			f.wantBlockedByCard(vf)
			f.ok(f.ReleaseCleanup(f.ctx, card.UUID, attempt))
		},
	} {
		f.runCleanup(card, cyborg.Available, "")
		f.saveCause(card, true)
		held := f.bindInstance(uuid.NewString(), vf)
		if err := f.BeginCleanup(f.ctx, card.UUID, uuid.NewString()); err == nil {
			t.Fatalf("%s: the cleanup began under the guest of a VF", name)
		}

		f.deleteAll(held)
		end()
		f.saveCause(card, true) // a delayed call
		f.wantBlockedByCard(vf)
		if isPrecaution, err := f.IsPrecaution(f.ctx, card.UUID); err != nil || isPrecaution {
			t.Errorf("%s: IsPrecaution() = %t, %v; want false", name, isPrecaution, err)
		}
	}

	f.runCleanup(card, cyborg.Available, "")
	f.raw("UPDATE attach_handles SET updated_at = '1999-06-01 00:00:00' WHERE uuid = '%s'", card.Deployables[0].Handles[0].UUID)
	f.saveCause(card, true) // an older conductor has bound the card
	f.wantBlockedByCard(vf)
}

func precautionExcludesBind(t *testing.T, target Target) {
	f := newFixture(t, target, nil)
	card, vf := f.insertCardWithVF()
	f.runCleanup(card, cyborg.Available, "")

	for range 10 {
		f.saveCause(card, true)
		rows, err := f.Fleet(f.ctx, store.FleetQuery{Host: f.host})
		f.ok(err)
		if got := rows.OnlyHost().Precautionary; len(got) != 1 {
			t.Fatalf("the precautionary handles are %v, want that of the card", got)
		}

		bind := f.setBinds(vf, uuid.NewString(), 1)[0]
		attempt := uuid.NewString()
		var bindErr, cleanupErr error
		var both sync.WaitGroup
		both.Go(func() { _, bindErr = f.BeginBind(f.ctx, bind) })
		both.Go(func() { cleanupErr = f.BeginCleanup(f.ctx, card.UUID, attempt) })
		both.Wait()
		if (bindErr == nil) == (cleanupErr == nil) {
			t.Fatalf("the bind returned %v and the cleanup %v, want one success", bindErr, cleanupErr)
		}
		if bindErr == nil {
			return // the VF is taken
		}

		f.ok(f.FinishCleanup(f.ctx, card.UUID, attempt, cyborg.Available, ""))
	}
}

func retryBeginsOnlyOnFailedCard(t *testing.T, target Target) {
	f := newFixture(t, target, nil)
	card, _ := f.insertCardWithVF()
	newRetry := func() string { return erasepolicy.RetryPrefix + uuid.NewString() }
	wantRefused := func(attempt, situation string) {
		t.Helper()
		if err := f.BeginCleanup(f.ctx, card.UUID, attempt); err == nil {
			t.Fatalf("%s: the cleanup began, want a refusal", situation)
		}
	}
	f.runCleanup(card, cyborg.Error, "not ready")
	wantRefused(uuid.NewString(), "an ordinary attempt")

	retry := newRetry()
	f.ok(f.BeginCleanup(f.ctx, card.UUID, retry))
	wantRefused(newRetry(), "a second retry")
	if err := f.ForceAvailable(f.ctx, card.UUID); err == nil {
		t.Error("the card was declared clean during its retry")
	}
	f.ok(f.FinishCleanup(f.ctx, card.UUID, retry, cyborg.Error, "not ready"))

	f.raw("UPDATE devices SET type = 'NVME' WHERE uuid = '%s'", card.UUID)
	wantRefused(newRetry(), "a drive")
	f.raw("UPDATE devices SET type = '%s' WHERE uuid = '%s'", card.Type, card.UUID)
	f.ok(f.ForceAvailable(f.ctx, card.UUID))
	wantRefused(newRetry(), "after mark-clean")
}
