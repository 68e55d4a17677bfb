package store_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile"
)

// hostStateTest is a store that counts its commits and, without BEGIN and COMMIT, its statements.
type hostStateTest struct {
	*testing.T
	*store.Store
	statements, commits int
}

func openHostStateTest(t *testing.T, url string) *hostStateTest {
	h := &hostStateTest{T: t}
	var err error
	h.Store, err = store.Open(t.Context(), store.Config{
		URL:      url,
		Unsynced: true,
		Fault: func(p store.Point) error {
			if p.SQL != "" {
				h.statements++
			}
			if p.Stage == store.StageCommit {
				h.commits++
			}
			return nil
		},
	})
	h.must(nil, err)
	t.Cleanup(func() { h.Close() })

	return h
}

func (h *hostStateTest) must(_ any, err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

func (h *hostStateTest) addCard(host, kind string) {
	h.must(h.Insert(h.Context(), host, []reconcile.Device{{
		Type:        kind,
		ControlPath: reconcile.ControlPath{Type: "PCI", Info: kind},
		Deployables: []reconcile.Deployable{{Name: kind, NumAccelerators: 1, Handles: []reconcile.Handle{{Type: arq.HandlePCI, Info: "{}"}}}},
	}}))
}

func (h *hostStateTest) wantSuspended(host string, want ...bool) {
	h.Helper()

	inventory, err := h.Inventory(h.Context(), host)
	if err != nil || !slices.EqualFunc(inventory.Devices, want, func(d reconcile.Device, want bool) bool {
		single, _, _ := h.Device(h.Context(), d.UUID)
		return d.Suspended == want && single.Suspended == want
	}) {
		h.Errorf("Inventory() = %+v, %v; want suspended %v", inventory, err, want)
	}
}

// wantReportCost checks that recording a report takes one statement, and that reading the host's state takes none.
func (h *hostStateTest) wantReportCost() {
	h.Helper()

	h.statements = 0
	h.must(h.Inventory(h.Context(), "cn1"))
	_, err := h.RecordReport(h.Context(), "cn1", store.ReportSummary{})
	if store.IgnoreNoExtensions(err) != nil || h.statements > 5+1 {
		h.Errorf("%d statements, want five for the inventory and one more: %v", h.statements, err)
	}
}

func TestIntegrationHostState(t *testing.T) {
	t.Parallel()

	for engine, url := range engines(t) {
		t.Run(engine, func(t *testing.T) {
			testVersion2KeepsFeaturesAndUpgrades(t, url)
			h := openHostStateTest(t, url)
			testStaleAndDrainSurviveRename(h)
			testPurgeSparesARQBoundMeanwhile(h)
			testHardwareSurvivesRename(h)
			testCheckInOnEachEngine(h)

			if strings.HasPrefix(url, "mysql") {
				testReportNeedsNoTransactionOnGalera(h)
			}
		})
	}
}

func testReportNeedsNoTransactionOnGalera(h *hostStateTest) {
	h.AssumeGalera()
	h.must(h.RecordReport(h.Context(), "cn9", store.ReportSummary{}))
	h.statements, h.commits = 0, 0
	h.must(h.RecordReport(h.Context(), "cn9", store.ReportSummary{}))
	if h.statements != 1 || h.commits != 0 {
		h.Errorf("%d statements and %d commits, want one statement", h.statements, h.commits)
	}
}

func testVersion2KeepsFeaturesAndUpgrades(t *testing.T, url string) {
	admin, ctx := openHostStateTest(t, url), t.Context()
	for _, table := range store.ExtensionTablesAfter(2) {
		admin.must(admin.Raw().Exec("DROP TABLE " + table))
	}

	admin.must(admin.Raw().Exec("UPDATE go_cyborg_version SET version = 2"))
	h := openHostStateTest(t, url)
	h.addCard("cn0", "GPU")
	h.must(nil, errors.Join(h.RenameHost(ctx, "cn0", "cn1"), h.RemoveHostState(ctx, "cn0"), h.AppendAudit(ctx, store.AuditEntry{ID: "1"})))
	h.must(h.Fleet(ctx, store.FleetQuery{}))
	h.must(h.PinnedARQs(ctx))
	h.must(h.LastHolders(ctx))
	h.must(h.StoredDrives(ctx, "cn1"))
	h.must(h.EraseRecords(ctx, store.EraseFilter{}))
	h.wantSuspended("cn1", false)
	h.wantReportCost()

	present, _ := h.HasExtensions(ctx)
	missing, err := h.MissingFeatures(ctx)
	if text := strings.Join(missing, "; "); !present || !strings.Contains(text, "drain") || strings.Contains(text, "evacuation") {
		t.Errorf("HasExtensions() = %t, MissingFeatures() = %q, %v", present, missing, err)
	}

	if err := h.DrainHost(ctx, "cn1", ""); !errors.Is(err, store.ErrNoExtensions) {
		t.Errorf("DrainHost at version 2: %v", err)
	}

	upgrade(t, admin.Store)
	h.must(h.RecordReport(ctx, "cn1", store.ReportSummary{}))
	h.wantReportCost()
	missing, _ = h.MissingFeatures(ctx)
	if log, err := h.SearchAuditLog(ctx, store.AuditFilter{}); len(log) != 1 || len(missing) > 0 {
		t.Errorf("after the upgrade: audit log %v, missing %v, %v", log, missing, err)
	}
}

func testStaleAndDrainSurviveRename(h *hostStateTest) {
	ctx, text := h.Context(), "ticket \U0001F3AB \\x00"
	h.addCard("cn1", "FPGA")
	h.must(h.RecordReport(ctx, "wrong name", store.ReportSummary{Error: "no such provider"}))

	for i, silence := range []time.Duration{time.Hour, 0, 0} {
		if marked, err := h.MarkStale(ctx, "cn1", silence); err != nil || marked != (i == 1) {
			h.Errorf("call %d: MarkStale(%s) = %t, %v", i, silence, marked, err)
		}
	}

	h.wantSuspended("cn1", false, false)
	h.must(h.SuspendHost(ctx, "cn1"))
	h.must(nil, errors.Join(h.DrainHost(ctx, "cn1", text), h.DrainHost(ctx, "cn1", ""), h.RenameHost(ctx, "cn1", "cn2"), h.RemoveHostState(ctx, "cn2")))
	h.wantSuspended("cn2", true, true)
	if state, err := h.HostState(ctx, "cn2"); state.DrainReason != text {
		h.Errorf("HostState() = %+v, %v", state, err)
	}

	h.must(h.ResumeHost(ctx, "cn2"))
	h.wantSuspended("cn2", false, true)

	h.must(h.RecordReport(ctx, "cn2", store.ReportSummary{Problems: slices.Repeat([]reconcile.Problem{{Detail: text}}, 101)}))
	h.wantSuspended("cn2", false, false)

	hosts, err := h.HostStates(ctx)
	if err != nil || len(hosts) != 1 {
		h.Fatalf("HostStates() = %+v, %v", hosts, err)
	}

	got := hosts[0]
	if got.IsStale() {
		h.Errorf("the host is still stale after a report: %+v", got)
	}
	if time.Since(got.ReportedAt).Abs() > 10*time.Minute {
		h.Errorf("reported at %v, want about now", got.ReportedAt)
	}
	if got.Report.Omitted != 1 {
		h.Fatalf("%d problems omitted, want 1", got.Report.Omitted)
	}
	if detail := got.Report.Problems[0].Detail; detail != text {
		h.Errorf("first problem = %q, want %q", detail, text)
	}
}

func testPurgeSparesARQBoundMeanwhile(h *hostStateTest) {
	ctx := h.Context()
	profile, err := h.CreateProfile(ctx, store.Profile{Name: "p", Groups: []arq.Group{{{Key: "resources:FPGA", Value: "1"}}}})
	h.must(nil, err)

	h.must(h.CreateARQs(ctx, []arq.New{{ProfileID: profile.ID}, {ProfileID: profile.ID}}))
	h.must(h.Raw().Exec("UPDATE extended_accelerator_requests SET created_at = '2020-01-01 00:00:00'"))
	unused, err := h.UnusedARQs(ctx, time.Hour)
	if len(unused) != 2 {
		h.Fatalf("UnusedARQs() = %v, %v", unused, err)
	}

	h.must(h.Raw().Exec("UPDATE extended_accelerator_requests SET instance_uuid = 'i' WHERE uuid = '" + unused[0].UUID + "'"))
	var purged []store.UnusedARQ
	if err := h.PurgeARQs(ctx, unused, time.Hour, func(part []store.UnusedARQ) { purged = part }); !slices.Equal(purged, unused[1:]) {
		h.Errorf("purged %v of %v: %v", purged, unused, err)
	}
}
