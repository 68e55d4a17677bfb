package nvmecleanup_test

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/nvme/pool"
	"github.com/go-cyborg/cyborg/ovo"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/rpc"
)

// driveRecords returns the conductor's DriveRecords methods, wrapped to inject the configured failures.
func (w *world) driveRecords(remote *agent.Remote) cyborg.DriveRecords {
	actual, records := remote.DriveRecords(), remote.DriveRecords()
	records.ListJSON = func(ctx context.Context, host string) (string, error) {
		if w.beforeList != nil {
			w.beforeList()
		}
		switch {
		case w.withoutRecords.Load():
			return "", &ovo.UnsupportedObjectError{Object: cyborg.NameDriveRecord}
		case w.listFails.Load():
			return "", errors.New("injected failure")
		}
		return actual.ListJSON(ctx, host)
	}
	records.Add = func(ctx context.Context, device, record string) error {
		if w.addFails.Load() {
			return errors.New("injected failure")
		}
		return actual.Add(ctx, device, record)
	}
	records.Withdraw = func(ctx context.Context, device, reason, state string) error {
		if w.beforeWithdraw != nil {
			w.beforeWithdraw()
		}
		return actual.Withdraw(ctx, device, reason, state)
	}
	return records
}

// records returns the conductor's erase records, oldest first, after verifying each drive's chain.
func (w *world) records() (records []pool.Record) {
	w.t.Helper()
	rows, err := w.db.Query("SELECT record FROM go_cyborg_erase_records ORDER BY id")
	if err != nil {
		w.t.Fatal(err)
	}
	defer rows.Close()
	previous := map[string][]byte{}
	for rows.Next() {
		var line []byte
		w.check(rows.Scan(&line))
		r, err := pool.ParseRecord(line)
		w.check(errors.Join(err, pool.VerifyLink(previous[r.Serial], line)))
		records, previous[r.Serial] = append(records, r), line
	}
	w.check(rows.Err())
	return records
}

func (w *world) wantRecords(n int) []pool.Record {
	w.t.Helper()
	records := w.records()
	if len(records) != n {
		w.t.Fatalf("the conductor has %d records, want %d: %+v", len(records), n, records)
	}
	return records
}

// loseStateDirectory stops the agent and deletes its state.
func (w *world) loseStateDirectory() {
	w.agent.end()
	w.check(os.RemoveAll(w.folder))
}

func TestRecordNamesAnOwnerThatTheAgentNeverSaw(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		w.loseStateDirectory()
		owner := pool.Owner{Instance: uuid.NewString(), Project: "p"}
		caller := rpc.AdminContext()
		caller.ProjectID = owner.Project
		owner.ARQ, _ = w.ask(rpc.WithRequest(w.t.Context(), caller), reconcile.ProviderUUID(hostname+"_"+slotOne), hostname, owner.Instance)
		w.unbind(owner.ARQ)
		w.startAgent()
		pass(3 * time.Minute)
		if records := w.wantRecords(2); records[0].Owner != (pool.Owner{}) || records[1].Owner != owner {
			w.t.Errorf("got %+v, want no owner and then %+v", records, owner)
		}

		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S2", SanitizeBlock: true}))
		settle(5 * time.Minute)
		w.check(w.drives.Erase(rpc.WithRequest(w.t.Context(), rpc.AdminContext()), slotOne, "S2"))
		pass(2 * time.Minute)
		for _, r := range w.wantRecords(4)[2:] {
			if r.Serial != "S2" || r.Owner != (pool.Owner{}) {
				w.t.Errorf("record of the replacement drive: %+v", r)
			}
		}
	})
}

func TestEarlierRecordsAreDeliveredOnceTheConductorAcceptsThem(t *testing.T) {
	inWorld(t, func(w *world) {
		w.withoutRecords.Store(true)
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S1", SanitizeBlock: true}))
		w.startConductor()
		w.startAgent()
		pass(time.Minute)
		w.unbind(w.bind())
		pass(2 * time.Minute)
		w.want(reconcile.StateAvailable, 0)
		w.host.Pull(slotOne)
		w.addFails.Store(true)
		w.withoutRecords.Store(false)
		pass(2 * time.Minute)
		w.wantRecords(0)
		w.addFails.Store(false)
		pass(2 * time.Minute)
		w.wantRecords(2)
	})
}
