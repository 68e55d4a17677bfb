package storetest

import (
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/hardware"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/reconcile"
)

// insertDirtySet stores a set that waits for its first cleanup.
func (f *fixture) insertDirtySet() reconcile.Device {
	reported := f.set()
	reported.StdBoardInfo = new(arq.AddCleanerMark(""))
	reported.State = reconcile.StatePendingCleaning
	return f.insert(reported)[0]
}

func (f *fixture) runCleanup(d reconcile.Device, outcome cyborg.DeviceState, reason string) {
	f.Helper()
	attempt := uuid.NewString()
	f.ok(f.BeginCleanup(f.ctx, d.UUID, attempt))
	f.ok(f.FinishCleanup(f.ctx, d.UUID, attempt, outcome, reason))
}

func failureOfCleanerIsKeptUntilRetry(t *testing.T, target Target) {
	f := newFixture(t, target, nil)
	d := f.insertDirtySet()
	f.runCleanup(d, cyborg.DeviceState(reconcile.StateError), "ECC\x00\xff\U0001F525"+strings.Repeat("é", 100_000))
	if got := f.drives()[0]; !strings.HasPrefix(got.Failure, "ECC?\ufffd?éé") || got.WaitReason != "" {
		t.Errorf("failure %.20q, wait reason %.20q", got.Failure, got.WaitReason)
	}

	f.ok(f.RetryCleanup(f.ctx, d.UUID))
	if got := f.drives()[0]; got.Failure != "" || got.WaitReason != "" {
		t.Errorf("after a retry: failure %.20q, wait reason %.20q", got.Failure, got.WaitReason)
	}
}

func onlyWaitForGuestRedatesCard(t *testing.T, target Target) {
	f := newFixture(t, target, nil)
	d := f.insertDirtySet()
	f.raw("UPDATE devices SET updated_at = '1999-06-01 00:00:00' WHERE uuid = '%s'", d.UUID)

	for _, wait := range []hardware.CleanupWait{
		{Device: d.UUID, Reason: "refused", IsRefusal: true},
		{Device: d.UUID, Reason: "defined", HasGuest: true},
	} {
		f.ok(f.SaveCleanupWait(f.ctx, f.host, wait))

		got := f.drives()[0]
		if got.WaitReason != wait.Reason {
			t.Errorf("got the reason %q, want %q", got.WaitReason, wait.Reason)
		}
		if isRedated := got.Since.Year() > 1999; isRedated != wait.HasGuest {
			t.Errorf("%s: the card is pending since %s, want a new time: %t", wait.Reason, got.Since, wait.HasGuest)
		}
	}
}

func onlyHolderBindsMembersOfWithdrawnSet(t *testing.T, target Target) {
	f := newFixture(t, target, nil)
	d := f.insertDirtySet()
	f.runCleanup(d, cyborg.Available, "")
	f.offer(f.inventory())

	binds := f.setBinds(d, uuid.NewString(), setSize)
	first, err := f.BeginBind(f.ctx, binds[0]) // withdraws the set
	f.ok(err)
	f.wantBindRefused(f.setBinds(d, uuid.NewString(), setSize)[0], "Deployable not found")

	f.completeBinds(binds[1:]...)
	_, err = f.FinishBind(f.ctx, first, arq.Outcome{Event: arq.EventStepDone})
	f.ok(err)
}
