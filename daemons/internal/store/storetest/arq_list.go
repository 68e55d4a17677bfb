package storetest

import (
	"errors"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile"
)

func testResolvedARQs(t *testing.T, target Target) {
	f := newFixture(t, target, nil)
	d := f.insert(f.device(1, 2))[0]
	p := d.Deployables[0]
	q := f.bind(f.requests(1)[0], p)
	f.release(f.bind(f.requests(1)[0], p), arq.LeaveUnbind)

	want := []store.ResolvedARQ{{
		UUID:      q.UUID,
		Instance:  q.InstanceUUID,
		Project:   q.ProjectID,
		Host:      f.host,
		Provider:  p.Offer,
		UpdatedAt: &q.UpdatedAt,
		Device:    d.UUID,
		Class:     p.Class(),
		Units:     2,
	}}

	for _, filter := range []store.ResolvedARQFilter{{Provider: p.Offer}, {Instance: q.InstanceUUID}} {
		got, err := f.ResolvedARQs(f.ctx, filter)
		f.ok(err)
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("ResolvedARQs(%+v): %s", filter, diff)
		}
	}

	for _, instance := range []string{uuid.NewString(), q.InstanceUUID} {
		audit := store.AuditEntry{ID: uuid.NewString(), Action: "arq release", Subject: q.UUID}
		_, err := f.DeleteOfInstance(f.ctx, q.UUID, instance, &audit)

		log, logErr := f.SearchAuditLog(f.ctx, store.AuditFilter{})
		f.ok(logErr)

		audited := slices.ContainsFunc(log, func(e store.AuditEntry) bool { return e.ID == audit.ID })
		_, readErr := f.Request(f.ctx, q.UUID)
		if match := instance == q.InstanceUUID; errors.Is(err, store.ErrRebound) == match || audited != match || (readErr != nil) != match {
			t.Errorf("instance matches: %t; DeleteOfInstance() = %v, audited: %t, Request() = %v", match, err, audited, readErr)
		}
	}
}

func testProjectPins(t *testing.T, target Target) {
	f := newFixture(t, target, nil)
	bind := f.bindTo(f.requests(1)[0], f.insert(f.device(1, 1))[0].Deployables[0])
	binding := store.ResolvedARQ{UUID: bind.UUID, Instance: bind.InstanceUUID, Project: bind.ProjectID}
	var q arq.Request

	for _, bind.Pin = range []arq.Pin{arq.PinExplicit, arq.PinUnverified, arq.PinNone, arq.PinExplicit} {
		_, err := f.BeginBind(f.ctx, bind)
		f.ok(errors.Join(err, f.PruneProjectPins(f.ctx)))

		corrected, err := f.CorrectProject(f.ctx, binding, "tenant")
		f.ok(err)

		q, err = f.Request(f.ctx, bind.UUID)
		f.ok(err)
		if want := bind.Pin == arq.PinNone; corrected != want || (q.ProjectID == "tenant") != want {
			t.Errorf("pin %q: corrected: %t, project %s", bind.Pin, corrected, q.ProjectID)
		}

		f.release(q, arq.LeaveUnbind)
		if corrected, err := f.CorrectProject(f.ctx, binding, "other"); corrected || err != nil {
			t.Errorf("CorrectProject() of an unbound ARQ = %t, %v", corrected, err)
		}
	}

	f.requests(1) // SQLite would reuse the highest id
	f.release(q, arq.LeaveDelete)
	f.ok(f.PruneProjectPins(f.ctx))
	if n := f.rawString("SELECT COUNT(*) FROM go_cyborg_project_pins WHERE arq_uuid = '%s'", q.UUID); n != "0" {
		t.Errorf("%s pins of a deleted ARQ remain", n)
	}
}

func testWithholdings(t *testing.T, target Target) {
	f := newFixture(t, target, nil)
	d := f.insert(f.device(1, 1))[0]
	w := store.Withholding{Provider: uuid.NewString(), Device: d.UUID, Manual: 3}
	if _, err := f.FindWithholding(f.ctx, "unknown", w.Provider); !errors.Is(err, reconcile.ErrStale) {
		t.Errorf("withholding of an unknown deployable: %v, want ErrStale", err)
	}

	for _, w.Units = range []int{1, 1, 2, 0} {
		version, err := f.SaveWithholding(f.ctx, w)
		f.ok(err)
		if _, err := f.SaveWithholding(f.ctx, w); !errors.Is(err, reconcile.ErrStale) {
			t.Errorf("second write of %+v: %v, want ErrStale", w, err)
		}

		w.Version = version
		all, err := f.Fleet(f.ctx, store.FleetQuery{})
		f.ok(err)
		if got, found := all.Withholdings[w.Provider]; found != (w.Units > 0) || (found && got != w) {
			t.Errorf("stored %+v, want %+v", got, w)
		}

		want := w
		if w.Units == 0 {
			want.Manual = 0
		}

		if got, err := f.FindWithholding(f.ctx, d.Deployables[0].Name, w.Provider); got != want || err != nil {
			t.Errorf("FindWithholding() = %+v, %v, want %+v", got, err, want)
		}
	}
}
