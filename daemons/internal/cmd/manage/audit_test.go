package manage_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/audit"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile"
)

const longAgo = "'2020-01-01 00:00:00.000000'"

// wantAudit checks the exit code and the classes of findings and notes, and returns both.
func (f *cloudFixture) wantAudit(code int, want ...audit.Class) []audit.Finding {
	f.Helper()
	var report audit.Report
	f.ok(json.NewDecoder(strings.NewReader(f.run("audit --settle 0 --json", code, ""))).Decode(&report))
	found := slices.Concat(report.Findings, report.Notes)
	if !slices.EqualFunc(found, want, func(f audit.Finding, c audit.Class) bool { return f.Class == c }) {
		f.Fatalf("audit = %+v, want %v", report, want)
	}
	return found
}

func (f *cloudFixture) runRemedies(found []audit.Finding) {
	f.Helper()
	for _, finding := range found {
		for _, command := range finding.Commands {
			if consumer, ok := strings.CutPrefix(command, "openstack resource provider allocation delete "); ok {
				f.ok(f.placement.DeleteAllocations(consumer))
			} else {
				f.run(strings.TrimPrefix(command, "cyborg-manage "), 0, "")
			}
		}
	}
}

func (f *cloudFixture) deleteARQ(q arq.Request) {
	_, err := f.store.Release(f.Context(), q.UUID, arq.LeaveDelete)
	f.ok(err)
}

// addSecondHost adds the host cn2 with the deployable cn2_0.
func (f *cloudFixture) addSecondHost() (root string) {
	provider, err := f.placement.CreateProvider("", "cn2", "")
	f.ok(err)
	const address = `{"domain": "0000", "bus": "25", "device": "00", "function": "0"}`
	_, err = (&reconcile.Runner{Store: f.store, Placement: &f.placement}).Run(f.Context(), "cn2", []reconcile.Device{{
		Type: "FPGA", Vendor: "8086", Model: "m", ControlPath: reconcile.ControlPath{Type: "PCI", Info: address},
		Deployables: []reconcile.Deployable{{
			Name: "cn2_0", NumAccelerators: 1, Attributes: []reconcile.Attribute{{Key: "rc", Value: "FPGA"}, {Key: "trait0", Value: "CUSTOM_A"}},
			Handles: []reconcile.Handle{{Type: arq.HandlePCI, Info: address}},
		}},
	}})
	f.ok(err)
	return provider.UUID
}

// leaseHandle stores an expired programming operation of an ARQ on the handle of cn1_1.
func (f *cloudFixture) leaseHandle(q arq.Request) {
	f.exec("INSERT INTO quota_usages (created_at, updated_at, project_id, user_id, resource, in_use, reserved, until_refresh)"+
		" SELECT "+longAgo+", "+longAgo+", uuid, 'attempt', 'cyborg-step:program', 1, id, ? FROM attach_handles WHERE id = 2", q.ID)
}

// Each case starts with a server on cn1_0 and a free cn1_1.
func TestAuditFindsEachPlantedClassAndItsRemedyWorks(t *testing.T) {
	t.Parallel()
	type classes = []audit.Class
	sweep := (*cloudFixture).sweep
	for name, tt := range map[string]struct {
		want   classes
		plant  func(*cloudFixture, arq.Request)
		repair func(*cloudFixture) // the part of the remedy that is not a command
	}{
		"stale host without devices": {classes{audit.HostStale}, func(f *cloudFixture, _ arq.Request) {
			_, err := f.store.RecordReport(f.Context(), "cn2", store.ReportSummary{})
			f.ok(err)
			_, err = f.store.MarkStale(f.Context(), "cn2", 0)
			f.ok(err)
		}, nil},
		"silent host that no conductor has marked": {classes{audit.HostStale}, func(f *cloudFixture, _ arq.Request) {
			_, err := f.store.RecordReport(f.Context(), "cn1", store.ReportSummary{})
			f.ok(err)
			f.exec("UPDATE go_cyborg_hosts SET reported_at = " + longAgo)
		}, func(f *cloudFixture) {
			_, err := f.store.RecordReport(f.Context(), "cn1", store.ReportSummary{})
			f.ok(err)
		}},
		"deleted compute node": {classes{audit.HostMissing}, func(f *cloudFixture, _ arq.Request) {
			root := f.addSecondHost()
			f.ok(f.placement.DeleteProvider(reconcile.ProviderUUID("cn2_0")))
			f.ok(f.placement.DeleteProvider(root))
		}, nil},
		"deleted provider": {classes{audit.ProviderMissing}, func(f *cloudFixture, _ arq.Request) {
			f.ok(f.placement.DeleteProvider(reconcile.ProviderUUID("cn1_1")))
		}, nil},
		"provider without row": {classes{audit.ProviderOrphaned}, func(f *cloudFixture, _ arq.Request) { f.putProvider("lost", 1, 0) }, nil},
		"provider of an unknown host": {classes{audit.ProviderOrphaned}, func(f *cloudFixture, _ arq.Request) {
			f.root, _ = f.placement.CreateProvider("", "cn3", "")
			f.putProvider("lost", 1, 0)
		}, nil},
		"wrong total": {classes{audit.InventoryMismatch}, func(f *cloudFixture, _ arq.Request) { f.putProvider("cn1_0", 4, 0) }, nil},
		"removed trait": {classes{audit.TraitsMissing}, func(f *cloudFixture, _ arq.Request) {
			f.addSecondHost()
			f.ok(f.client().ReplaceTraits(f.Context(), reconcile.ProviderUUID("cn2_0"), "CUSTOM_A", "CUSTOM_AB"))
		}, nil},
		"drain undone by an older conductor": {classes{audit.ReservationMissing}, func(f *cloudFixture, _ arq.Request) {
			f.run("host drain cn1", 0, "")
			f.putProvider("cn1_1", 1, 0)
		}, nil},
		"schedulable drive with data": {classes{audit.ReservationMissing}, func(f *cloudFixture, _ arq.Request) {
			f.exec("UPDATE devices SET type = 'NVME', device_state = 'pending_cleaning' WHERE id = 2; UPDATE deployables SET rp_uuid = NULL WHERE id = 2")
		}, nil},
		"interrupted report": {classes{audit.Unpublished}, func(f *cloudFixture, _ arq.Request) {
			f.exec("UPDATE deployables SET rp_uuid = NULL WHERE id = 2")
		}, func(f *cloudFixture) { f.report(2) }},
		"deleted server": {classes{audit.AllocationLeaked, audit.ARQOrphaned}, func(f *cloudFixture, q arq.Request) {
			f.setServer(q.InstanceUUID, "DELETED", "cn1", "")
		}, nil},
		"archived server": {classes{audit.ARQOrphaned}, func(f *cloudFixture, _ arq.Request) { f.bind("cn1_1") }, nil},
		"server on no host": {classes{audit.ARQOrphaned}, func(f *cloudFixture, _ arq.Request) {
			f.setServer(f.bind("cn1_1").InstanceUUID, "ERROR", "", "")
		}, nil},
		"failed evacuation": {classes{audit.ARQMissing, audit.ARQWrongHost}, func(f *cloudFixture, q arq.Request) {
			f.addSecondHost()
			f.deleteARQ(q)
			f.exec("UPDATE extended_accelerator_requests SET instance_uuid = ?, hostname = 'cn2' WHERE id = ?", q.InstanceUUID, f.bind("cn2_0").ID)
		}, nil},
		"server without ARQ and allocation": {classes{audit.ARQMissing}, func(f *cloudFixture, q arq.Request) {
			f.deleteARQ(q)
			f.ok(f.placement.DeleteAllocations(q.InstanceUUID))
		}, nil},
		"wrong project": {classes{audit.ARQWrongProject}, func(f *cloudFixture, _ arq.Request) {
			f.exec("UPDATE extended_accelerator_requests SET project_id = 'admin'")
		}, sweep},
		"deleted allocation": {classes{audit.AllocationMissing}, func(f *cloudFixture, q arq.Request) {
			f.ok(f.placement.DeleteAllocations(q.InstanceUUID))
		}, nil},
		"leaked handle": {classes{audit.HandleLeaked}, func(f *cloudFixture, _ arq.Request) {
			f.exec("UPDATE attach_handles SET in_use = TRUE, updated_at = " + longAgo)
		}, sweep},
		"shared handle": {classes{audit.ARQOrphaned, audit.HandleShared}, func(f *cloudFixture, q arq.Request) {
			f.bind("cn1_1")
			f.exec("UPDATE extended_accelerator_requests SET attach_handle_id = ?", q.Handle.ID)
		}, nil},
		"abandoned bind": {classes{audit.BindStuck}, func(f *cloudFixture, _ arq.Request) {
			f.exec("UPDATE extended_accelerator_requests SET state = 'BindStarted', updated_at = "+longAgo+" WHERE id = ?", f.bind("cn1_1").ID)
		}, sweep},
		"abandoned programming": {classes{audit.OperationUnknown}, func(f *cloudFixture, _ arq.Request) {
			f.leaseHandle(arq.Request{})
			f.report(2)
		}, func(f *cloudFixture) { f.report(2) }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newCloudFixture(t)
			f.report(2)
			tt.plant(f, f.boot("cn1_0"))
			f.runRemedies(f.wantAudit(3, tt.want...))
			if tt.repair != nil {
				tt.repair(f)
			}
			f.wantAudit(0)
		})
	}
}

func TestAuditAcceptsWorkInFlightAndOperatorsChoices(t *testing.T) {
	t.Parallel()
	f := newCloudFixture(t)
	f.report(3)
	f.report(2) // leaves an empty provider
	f.putProvider("cn1_1", 1, 1)
	f.runRemedies(f.wantAudit(0, audit.ExtraReservation))
	q := f.boot("cn1_0")
	f.servers.Delete(q.InstanceUUID)
	f.wantAudit(0, audit.ConsumerUnknown)
	f.setServer(q.InstanceUUID, "ACTIVE", "cn1", "")
	f.exec("UPDATE extended_accelerator_requests SET state = 'BindStarted'")
	f.wantAudit(0)
	f.exec("UPDATE extended_accelerator_requests SET state = 'Bound'")
	f.deleteARQ(q)
	f.setServer(q.InstanceUUID, "BUILD", "", "")
	f.wantAudit(0, audit.ServerBusy)
	f.setServer(q.InstanceUUID, "ACTIVE", "cn1", "deleting")
	f.wantAudit(0, audit.ServerBusy)
	f.setServer(q.InstanceUUID, "ACTIVE", "cn2", "")
	f.wantAudit(0, audit.ServerMoved)

	f.run("audit --skip-nova --settle 1ms", 3, "finding arq_missing on cn1")
	report, err := audit.Run(t.Context(), audit.Config{
		Store: f.store, Placement: f.client(), Settle: 1, Progress: func(int, int) {},
		Waiting: func(int) { // one difference ends and another begins
			f.ok(f.placement.DeleteAllocations(q.InstanceUUID))
			f.bind("cn1_1")
		},
	})
	if err != nil || len(report.Findings) > 0 {
		t.Errorf("transient differences: %+v, %v", report, err)
	}
}

func TestAuditDuringOutageShowsKnownFindingsAndIsNeverClean(t *testing.T) {
	t.Parallel()
	f := newCloudFixture(t)
	f.report(1)
	q := f.boot("cn1_0")
	f.novaDown.Store(true)
	f.run("audit", 1, "incomplete: cannot read from Nova")
	f.run("audit --skip-nova", 0, "skipped: the comparison with Nova")
	f.novaDown.Store(false)
	f.placementDown.Store(true)
	f.run("audit", 1, "incomplete: cannot read from Placement")
	f.setServer(q.InstanceUUID, "DELETED", "cn1", "")
	f.wantAudit(3, audit.ARQOrphaned)
}

func TestAuditQuotesStoredTextInCommands(t *testing.T) {
	t.Parallel()
	f := newCloudFixture(t)
	f.report(1)
	f.exec("UPDATE extended_accelerator_requests SET instance_uuid = ? WHERE id = ?", "-it's\x1b$x", f.bind("cn1_0").ID)
	f.run("audit --skip-nova --settle 0", 3, `arq restore -- '-it'\''s $x'`)
	f.run("provider sync "+uuid.NewString(), 1, "no deployable is named")
}
