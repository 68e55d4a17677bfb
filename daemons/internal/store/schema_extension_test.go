package store_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/reconcile"
)

// dropExtensions drops the extension tables. Stores that are already open do not notice the change.
func dropExtensions(t testing.TB, s *store.Store) {
	t.Helper()
	for _, name := range store.ExtensionTableNames() {
		if _, err := s.Raw().Exec("DROP TABLE " + name); err != nil {
			t.Fatal(err)
		}
	}
}

func TestIntegrationRunningStoreNoticesNewExtensionTables(t *testing.T) {
	t.Parallel()

	for engine, url := range engines(t) {
		dropExtensions(t, connect(t, url))
		running := connect(t, url)
		entry := store.AuditEntry{ID: "1", Actor: "root", Action: "arq release", Subject: "a", Detail: "ticket \U0001F3AB"}
		if err := running.AppendAudit(t.Context(), entry); !errors.Is(err, store.ErrNoExtensions) {
			t.Errorf("%s: AppendAudit without the tables: %v", engine, err)
		}

		if _, err := cyborg.Local(running).DriveRecord.List(t.Context(), "h"); !cyborg.IsDriveRecordsUnsupported(err) {
			t.Errorf("%s: List without the tables: %v", engine, err)
		}

		for range 2 {
			upgrade(t, connect(t, url))
			if err := running.AppendAudit(t.Context(), entry); err != nil {
				t.Fatalf("%s: AppendAudit failed after the upgrade: %v", engine, err)
			}
		}

		log, err := running.SearchAuditLog(t.Context(), store.AuditFilter{})
		if err != nil || len(log) != 1 {
			t.Errorf("%s: SearchAuditLog() = %+v, %v, want one entry", engine, log, err)
			continue
		}
		if log[0].Detail != entry.Detail {
			t.Errorf("%s: detail = %q, want %q", engine, log[0].Detail, entry.Detail)
		}
		if log[0].Time.IsZero() {
			t.Errorf("%s: the audit entry has no time", engine)
		}
	}
}

func TestIntegrationEraseRecordsAreStoredOnceAndVerbatim(t *testing.T) {
	t.Parallel()

	odd := `{"serial":"S\u0000 ` + "\U0001F4BE" + `",  "host":"cn1","instance_uuid":"abc"}`
	for engine, url := range engines(t) {
		s := connect(t, url)
		records := cyborg.Local(s).DriveRecord
		for _, line := range []string{odd, `{"serial":"S2","host":"cn1"}`, odd} {
			if err := records.Add(t.Context(), "deleted device", line); err != nil {
				t.Fatalf("%s: adding the record %s failed: %v", engine, line, err)
			}
		}

		for _, line := range []string{"", "null", "[]", "{}" + strings.Repeat(" ", cyborg.MaxDriveRecordSize)} {
			if _, ok := errors.AsType[*cyborg.InvalidArgumentError](records.Add(t.Context(), "d", line)); !ok {
				t.Errorf("%s: record %.10q was not rejected", engine, line)
			}
		}

		for filter, want := range map[store.EraseFilter]int{
			{}:                              2,
			{Host: "CN1"}:                   2,
			{Instance: "abc"}:               1,
			{Serial: "S\x00 \U0001F4BE"}:    1,
			{Serial: "S2", Instance: "abc"}: 0,
		} {
			got, err := s.EraseRecords(t.Context(), filter)
			if err != nil || len(got) != want {
				t.Errorf("%s: EraseRecords(%+v) = %v, %v; want %d", engine, filter, got, err, want)
				continue
			}
			if want == 0 {
				continue
			}

			if string(got[0].Line) != odd {
				t.Errorf("%s: first record for %+v = %s, want %s", engine, filter, got[0].Line, odd)
			}
			if !got[0].IsIntact() {
				t.Errorf("%s: the first record for %+v is not intact", engine, filter)
			}
		}
	}
}

func TestIntegrationRefusedWithdrawalKeepsDriveState(t *testing.T) {
	t.Parallel()

	for engine, url := range engines(t) {
		s := connect(t, url)
		for state, want := range map[reconcile.DeviceState]string{reconcile.StateAvailable: "new", reconcile.StateAllocated: "old"} {
			host := string(state)
			devices, err := s.Insert(t.Context(), host, []reconcile.Device{{
				Type:        arq.DeviceTypeNVMe,
				State:       state,
				ControlPath: reconcile.ControlPath{Type: "PCI", Info: "{}"},
				Deployables: []reconcile.Deployable{{Name: host, NumAccelerators: 1, Handles: []reconcile.Handle{{Type: arq.HandlePCI, Info: "{}"}}}},
			}})
			if err != nil {
				t.Fatal(err)
			}

			id := devices[0].UUID
			if err := errors.Join(s.SaveDriveState(t.Context(), id, "old"), s.AddEraseRecord(t.Context(), id, `{"host":"`+host+`"}`)); err != nil {
				t.Fatal(err)
			}

			if err := s.WithdrawDrive(t.Context(), id, "changed", "new"); (err == nil) != (want == "new") {
				t.Errorf("%s: WithdrawDrive in state %s: %v", engine, state, err)
			}

			drives, err := s.StoredDrives(t.Context(), host)
			if err != nil || len(drives) != 1 {
				t.Errorf("%s: StoredDrives() = %+v, %v, want one drive", engine, drives, err)
				continue
			}
			if drives[0].State != want {
				t.Errorf("%s: stored state = %q, want %q", engine, drives[0].State, want)
			}
			if !strings.Contains(drives[0].LastRecord, host) {
				t.Errorf("%s: last record = %q, want that of %s", engine, drives[0].LastRecord, host)
			}
		}
	}
}
