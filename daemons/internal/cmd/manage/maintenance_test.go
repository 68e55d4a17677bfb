package manage_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/api"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile"
)

// wantReserved checks the reserved units of cn1_0, cn1_1 and so on.
func (f *cloudFixture) wantReserved(want ...int) {
	f.Helper()
	for i, units := range want {
		got, err := f.client().Reservation(f.Context(), reconcile.ProviderUUID(fmt.Sprint("cn1_", i)), "FPGA")
		if err != nil || got.Total != 1 || got.Reserved != units {
			f.Errorf("cn1_%d: %d of %d units reserved, want %d of 1: %v", i, got.Reserved, got.Total, units, err)
		}
	}
}

// setStatus enables or disables a device of cn1 as the API does.
func (f *cloudFixture) setStatus(index int, status string) {
	inventory, err := f.store.Inventory(f.Context(), "cn1")
	f.ok(err)
	device := inventory.Devices[index].UUID
	withdrawn, err := f.store.SetDeviceStatus(f.Context(), device, status)
	f.ok(err)
	f.ok(api.DeviceInventories{Devices: f.store, Placement: f.client()}.SyncDevice(f.Context(), device, withdrawn))
}

func TestDrainCoversLaterCardsAndResumeKeepsDisabledOnes(t *testing.T) {
	t.Parallel()
	f := newCloudFixture(t)
	f.report(3)
	f.boot("cn1_0")
	f.setStatus(1, reconcile.StatusMaintaining)
	f.setStatus(2, reconcile.StatusMaintaining)
	f.run("host drain cn9", 1, "unknown host")
	f.run("host drain cn1 --reason firmware", 0, "older conductors")
	f.setStatus(2, reconcile.StatusEnabled)
	f.wantReserved(1, 1, 1)
	f.putProvider("cn1_2", 1, 0)
	f.report(5)
	f.wantReserved(1, 1, 1, 1, 1)
	f.report(4)
	f.run("host drain cn1", 0, "devices: 4, in use or awaiting cleanup: 1, disabled: 1")
	f.wantAudit(0)
	for range 2 {
		f.run("host resume cn1 --json", 0, `"drained": false`)
		f.wantReserved(0, 1, 0, 0)
	}
	f.boot("cn1_3")
	f.wantAudit(0)
	f.run("audit-log", 0, "firmware")
}

func TestReportCompletesInterruptedDrainAndResume(t *testing.T) {
	t.Parallel()
	f := newCloudFixture(t)
	f.report(1)
	f.placementDown.Store(true)
	f.run("host drain cn1", 1, "the drain is stored")
	f.run("host resume cn1", 1, "stays drained")
	f.placementDown.Store(false)
	f.report(1)
	f.wantReserved(1)
	_, err := f.store.ResumeHost(t.Context(), "cn1")
	f.ok(err)
	f.run("host resume cn1", 1, "until the next report")
	f.report(1)
	f.wantReserved(0)
	f.run("host resume cn1", 0, "in service")
}

func TestDrainOfEmptyHostLastsUntilItIsForgotten(t *testing.T) {
	t.Parallel()
	f := newCloudFixture(t)
	f.run("host drain cn1", 0, "devices: 0")
	f.report(1)
	f.wantReserved(1)
	f.run("host forget cn1", 0, "removed 1 devices")
	if hosts, err := f.store.HostStates(t.Context()); err != nil || len(hosts) > 0 {
		t.Errorf("HostStates() = %v, %v", hosts, err)
	}
}

func TestARQPurgeDeletesOnlyOldUnusedARQs(t *testing.T) {
	t.Parallel()
	f := newCloudFixture(t)
	f.report(2)
	f.bind("cn1_0")
	q, err := f.store.CreateARQs(t.Context(), []arq.New{{ProfileID: 1}, {ProfileID: 1}, {ProfileID: 1}, {ProfileID: 1}})
	f.ok(err)
	old, recent, failed, pending := q[0], q[1], q[2], q[3]
	f.exec("UPDATE extended_accelerator_requests SET instance_uuid = NULL, updated_at = "+longAgo+" WHERE id <> ?", recent.ID)
	f.exec("UPDATE extended_accelerator_requests SET instance_uuid = 'i', state = 'BindFailed' WHERE id = ?", failed.ID)
	f.leaseHandle(pending)
	for _, flags := range []string{"", "--older-than 7", "--older-than=-1h", "--older-than 99999999d", "--older-than 1m"} {
		f.run("arq purge "+flags, 2, "")
	}
	f.run("arq purge --older-than 30d --dry-run", 0, "would be deleted: 1")
	if out := f.run("arq purge --older-than 30d --json", 0, "deleted: 1"); !strings.Contains(out, old.UUID) {
		t.Errorf("the old ARQ is not listed:\n%s", out)
	}
	f.run("arq purge --older-than 0 --force", 0, recent.UUID)
	if left, err := f.store.Requests(t.Context(), store.RequestFilter{}); err != nil || len(left) != 3 {
		t.Errorf("Requests() = %v, %v; want 3", left, err)
	}
}
