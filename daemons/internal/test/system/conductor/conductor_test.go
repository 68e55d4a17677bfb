package conductor_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/conductor"
	"github.com/go-cyborg/cyborg/daemons/internal/conductor/conductortest"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/nova"
	"github.com/go-cyborg/cyborg/ovo"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/rpc"
)

// profile stores a device profile for one unit.
func (w *world) profile() *cyborg.DeviceProfile {
	w.Helper()
	groups, err := cyborgrpc.GroupDicts([]arq.Group{{{Key: "resources:CUSTOM_PCI", Value: "1"}}})
	w.Must(err)
	p, err := w.remote.DeviceProfileCreate(conductortest.NewContext(w.T, true, ""), &cyborg.DeviceProfile{Name: ovo.Of("p"), Groups: ovo.Of(groups)})
	w.Must(err)
	return p
}

// request stores a request of the profile.
func (w *world) request(p *cyborg.DeviceProfile, project string) string {
	w.Helper()

	saved, err := w.remote.ARQCreate(conductortest.NewContext(w.T, true, ""), &cyborg.ExtARQ{ARQ: ovo.Of(&cyborg.ARQ{
		DeviceProfileName:    ovo.Of("p"),
		DeviceProfileGroupID: ovo.Of[int64](0),
		ProjectID:            ovo.NullOf(project),
	})}, p.ID.Value())
	w.Must(err)

	if got := saved.ARQ.Value().State.Value(); got != cyborg.ARQInitial {
		w.Errorf("the new ARQ is %v, want Initial", got)
	}
	if got := saved.DeployableUUID.Value(); got != "00000000-0000-0000-0000-000000000000" {
		w.Errorf("the new ARQ's deployable = %v, want the nil UUID", got)
	}
	if got := saved.DeviceProfileGroup.Value(); got["resources:CUSTOM_PCI"] != "1" {
		w.Errorf("the new ARQ's group = %v, want one CUSTOM_PCI", got)
	}
	if got := ovo.VersionOf(saved); got != "1.2" {
		w.Errorf("ExtARQ version = %v, want 1.2", got)
	}
	if got := ovo.VersionOf(saved.ARQ.Value()); got != "1.1" {
		w.Errorf("ARQ version = %v, want 1.1", got)
	}

	return saved.ARQ.Value().UUID.Value()
}

const instance = "0b8f8f55-0000-4000-8000-000000000001"

func binding(uuid, function string) cyborgrpc.ARQPatch {
	host, provider := hostname, providerOf(function)
	return cyborgrpc.ARQPatch{
		UUID: uuid,
		Ops: []cyborgrpc.PatchOp{
			{Path: "/hostname", Op: cyborgrpc.OpAdd, Value: &host}, {Path: "/device_rp_uuid", Op: cyborgrpc.OpAdd, Value: &provider},
		},
	}
}

func fields(function string) cyborgrpc.ARQFields {
	host, provider, guest := hostname, providerOf(function), instance
	return cyborgrpc.ARQFields{Hostname: &host, DeviceRPUUID: &provider, InstanceUUID: &guest}
}

func unbinding(uuid string) cyborgrpc.ARQPatch {
	return cyborgrpc.ARQPatch{UUID: uuid, Ops: []cyborgrpc.PatchOp{{Path: "/hostname", Op: cyborgrpc.OpRemove}}}
}

func (w *world) state(uuid string) arq.State {
	w.Helper()
	r, err := w.Store.Request(w.Context(), uuid)
	w.Must(err)
	return r.State
}

// Repeating the report changes nothing.
func TestReportCreatesRowsAndProvider(t *testing.T) {
	run(t, setup{}, func(w *world) {
		device := conductortest.NewDevice("4", "PCI", conductortest.FormatAddress("4"))
		for range 2 {
			w.report(device)
		}

		deployables, err := w.objects().DeployableList.GetByHostname(w.Context(), hostname)
		if err != nil || deployables.Len() != 1 || deployables.All()[0].RPUUID.Value() != providerOf("4") {
			w.Fatalf("deployables %v, %v", deployables, err)
		}

		inventories, _, err := w.Placement.Inventories(providerOf("4"))
		if err != nil || inventories["CUSTOM_PCI"].Total != 1 || inventories["CUSTOM_PCI"].Reserved != 0 {
			w.Errorf("inventories %v, %v", inventories, err)
		}

		err = w.remote.ReportData(w.Context(), "elsewhere", nil)
		var noRoot *reconcile.NoRootError
		if !errors.As(err, &noRoot) || noRoot.Host != "elsewhere" {
			w.Errorf("a host without provider: %v", err)
		}
	})
}

// The other devices are applied, and no stored device is treated as missing.
func TestUnidentifiedRejectedDeviceRemovesNothing(t *testing.T) {
	run(t, setup{}, func(w *world) {
		four, five := conductortest.NewDevice("4", "PCI", conductortest.FormatAddress("4")), conductortest.NewDevice("5", "PCI", conductortest.FormatAddress("5"))
		w.report(four)
		w.report(&cyborg.DriverDevice{Vendor: ovo.Of("10de")}, five)
		devices, err := w.objects().DeviceList.GetByHostname(w.Context(), hostname)
		if err != nil || devices.Len() != 2 {
			w.Errorf("%d devices are stored, want both: %v", devices.Len(), err)
		}

		w.report(five)
		if devices, err = w.objects().DeviceList.GetByHostname(w.Context(), hostname); err != nil || devices.Len() != 1 {
			w.Errorf("%d devices are stored, want the reported one: %v", devices.Len(), err)
		}
	})
}

// If a rejected device has a control path, only that device's rows are protected from removal.
func TestIdentifiedRejectedDeviceKeepsItsRows(t *testing.T) {
	run(t, setup{}, func(w *world) {
		four, five, six := conductortest.NewDevice("4", "PCI", conductortest.FormatAddress("4")), conductortest.NewDevice("5", "PCI", conductortest.FormatAddress("5")), conductortest.NewDevice("6", "PCI", conductortest.FormatAddress("6"))
		w.report(four, five)
		four.Model = ovo.Field[string]{}
		w.report(four, six)

		paths, err := w.objects().ControlpathIDList.GetByHostname(w.Context(), hostname)
		w.Must(err)

		var got []string
		for _, p := range paths.All() {
			got = append(got, p.CpidInfo.Value())
		}

		if diff := cmp.Diff([]string{conductortest.FormatAddress("4"), conductortest.FormatAddress("6")}, got); diff != "" {
			w.Error(diff)
		}
	})
}

// The report has one device without a control path, and another whose address is spelled differently in the database.
// The second device must not be stored twice.
func TestRespelledDeviceIsNotDuplicated(t *testing.T) {
	run(t, setup{}, func(w *world) {
		four := conductortest.NewDevice("4", "PCI", conductortest.FormatAddress("4"))
		w.report(four)
		four.ControlpathID.Value().CpidInfo = ovo.Of(strings.ReplaceAll(conductortest.FormatAddress("4"), " ", ""))
		four.Model = ovo.Of("changed")
		runner := &reconcile.Runner{Store: w.Store, Placement: w.placementClient()}
		plan, err := conductor.PlanReport(w.Context(), runner, hostname, []cyborgrpc.ReportedDevice{{Err: errors.New("unreadable")}, {Device: four}})
		w.Must(err)

		if len(plan.Devices) != 1 || plan.Devices[0].Verdict != reconcile.Update {
			w.Errorf("plan = %+v, want one update", plan.Devices)
		}
		if len(plan.Problems) != 1 {
			w.Errorf("problems = %v, want one for the unreadable device", plan.Problems)
		}
	})
}

// The sequence is create, bind, unbind, bind, delete.
func TestOnlyBindsSendEvents(t *testing.T) {
	run(t, setup{}, func(w *world) {
		w.report(conductortest.NewDevice("4", "PCI", conductortest.FormatAddress("4")))
		uuid := w.request(w.profile(), "mine")
		admin := conductortest.NewContext(w.T, true, "admins")
		valid := map[string]cyborgrpc.ARQFields{uuid: fields("4")}

		for range 2 {
			w.Must(w.remote.ARQApplyPatch(admin, cyborgrpc.ARQPatches{binding(uuid, "4")}, valid))
			r, err := w.Store.Request(w.Context(), uuid)
			w.Must(err)

			if r.State != arq.Bound {
				w.Fatalf("the ARQ is %s, want Bound", r.State)
			}
			if r.ProjectID != "admins" {
				w.Fatalf("project = %q, want admins", r.ProjectID)
			}
			if r.InstanceUUID != instance {
				w.Fatalf("instance = %q, want %s", r.InstanceUUID, instance)
			}

			var bad *arq.BadStateError
			if err := w.remote.ARQApplyPatch(admin, cyborgrpc.ARQPatches{binding(uuid, "4")}, valid); !errors.As(err, &bad) {
				w.Errorf("bound twice: %v", err)
			}

			w.Must(w.remote.ARQApplyPatch(admin, cyborgrpc.ARQPatches{unbinding(uuid)}, nil))
			if got := w.state(uuid); got != arq.Unbound {
				w.Errorf("unbound: %s", got)
			}
		}

		w.Must(w.remote.ARQDeleteByUUID(admin, []string{uuid}))
		var missing *arq.NotFoundError
		if err := w.remote.ARQDeleteByUUID(admin, []string{uuid}); !errors.As(err, &missing) || !strings.Contains(err.Error(), "with uuids ['"+uuid+"']") {
			w.Errorf("deleted twice: %v", err)
		}

		event := nova.Event{Name: nova.EventName, ServerUUID: instance, Tag: uuid, Status: nova.StatusCompleted}
		want := []nova.Body{{Events: []nova.Event{event}}, {Events: []nova.Event{event}}}
		if diff := cmp.Diff(want, w.Nova.Notifications()); diff != "" {
			w.Error(diff)
		}
	})
}

// One bind in a patch fails, and its ARQ becomes BindFailed. Earlier ARQs stay bound and later ARQs are unchanged. Nova
// is not notified.
func TestPatchStopsAtFirstFailure(t *testing.T) {
	run(t, setup{}, func(w *world) {
		w.report(conductortest.NewDevice("4", "PCI", conductortest.FormatAddress("4")))
		p := w.profile()

		uuids := []string{w.request(p, "mine"), w.request(p, "mine"), w.request(p, "mine")}
		var patches cyborgrpc.ARQPatches
		valid := map[string]cyborgrpc.ARQFields{}
		for _, uuid := range uuids {
			patches = append(patches, binding(uuid, "4"))
			valid[uuid] = fields("4")
		}

		err := w.remote.ARQApplyPatch(conductortest.NewContext(w.T, true, ""), patches, valid)
		var missing *arq.NotFoundError
		if !errors.As(err, &missing) || missing.Resource != "AttachHandle" {
			w.Errorf("ARQApplyPatch() = %v, want no free handle", err)
		}

		got := []arq.State{w.state(uuids[0]), w.state(uuids[1]), w.state(uuids[2])}
		if diff := cmp.Diff([]arq.State{arq.Bound, arq.BindFailed, arq.Initial}, got); diff != "" {
			w.Error(diff)
		}
		if bodies := w.Nova.Notifications(); len(bodies) > 0 {
			w.Errorf("Nova received %v", bodies)
		}
	})
}

// A non-admin caller cannot change the requests of other projects either.
func TestTenantSeesOnlyOwnARQs(t *testing.T) {
	run(t, setup{}, func(w *world) {
		uuid := w.request(w.profile(), "mine")
		for name, project := range map[string]string{"another project": "other", "no project": ""} {
			var missing *arq.NotFoundError
			ctx := conductortest.NewContext(w.T, false, project)
			if err := w.remote.ARQApplyPatch(ctx, cyborgrpc.ARQPatches{unbinding(uuid)}, nil); !errors.As(err, &missing) {
				w.Errorf("%s: patch: %v", name, err)
			}

			if err := w.remote.ARQDeleteByUUID(ctx, []string{uuid}); !errors.As(err, &missing) {
				w.Errorf("%s: delete: %v", name, err)
			}
		}

		if err := w.remote.ARQDeleteByUUID(conductortest.NewContext(w.T, false, "mine"), []string{uuid}); err != nil {
			w.Errorf("the owner: %v", err)
		}
	})
}

// The agent is called outside any transaction, and a failure is recorded before the caller gets the error.
func TestBindCreatesAndUnbindRemovesMdev(t *testing.T) {
	run(t, setup{}, func(w *world) {
		w.report(reportedMdev(1))
		uuid := w.request(w.profile(), "mine")
		admin, valid := conductortest.NewContext(w.T, true, ""), map[string]cyborgrpc.ARQFields{uuid: fields("4")}
		w.Must(w.remote.ARQApplyPatch(admin, cyborgrpc.ARQPatches{binding(uuid, "4")}, valid))
		w.agents.Err = errors.New("agent gone")
		if err := w.remote.ARQApplyPatch(admin, cyborgrpc.ARQPatches{unbinding(uuid)}, nil); err == nil || w.state(uuid) != arq.Bound {
			w.Errorf("unbound although the agent failed: %v, %s", err, w.state(uuid))
		}

		w.agents.Err = nil
		w.Must(w.remote.ARQApplyPatch(admin, cyborgrpc.ARQPatches{unbinding(uuid)}, nil))
		w.agents.Err = errors.New("agent gone")
		if err := w.remote.ARQApplyPatch(admin, cyborgrpc.ARQPatches{binding(uuid, "4")}, valid); err == nil || w.state(uuid) != arq.BindFailed {
			w.Errorf("bound although the agent failed: %v, %s", err, w.state(uuid))
		}

		w.agents.Err = nil
		for _, p := range []cyborgrpc.ARQPatch{unbinding(uuid), binding(uuid, "4")} {
			w.Must(w.remote.ARQApplyPatch(admin, cyborgrpc.ARQPatches{p}, valid))
		}

		w.agents.Err = &rpc.RemoteError{Class: cyborgrpc.ErrNoMdev} // the host has rebooted
		if err := w.remote.ARQApplyPatch(admin, cyborgrpc.ARQPatches{unbinding(uuid)}, nil); err != nil || w.state(uuid) != arq.Unbound {
			w.Errorf("still bound although the device is gone: %v, %s", err, w.state(uuid))
		}

		want := []string{
			"create " + hostname, "remove " + hostname, "remove " + hostname, "create " + hostname, "create " + hostname, "remove " + hostname,
		}

		for i := range want {
			want[i] += " 0000:25:00.4 nvidia-223"
		}

		if diff := cmp.Diff(want, w.agents.Calls); diff != "" {
			w.Error(diff)
		}
	})
}

// Duplicate profiles and profiles in use raise the exception classes that API services expect.
func TestProfileConflictsAreRejected(t *testing.T) {
	run(t, setup{}, func(w *world) {
		p := w.profile()
		_, err := w.remote.DeviceProfileCreate(conductortest.NewContext(w.T, true, ""), &cyborg.DeviceProfile{Name: ovo.Of("p"), Groups: ovo.Of([]any{})})
		if !errors.Is(err, rpc.Class{Module: cyborgrpc.Module, Name: "DuplicateDeviceProfileName"}) {
			w.Errorf("a second profile of the name: %v", err)
		}

		uuid := w.request(p, "mine")
		if err := w.remote.DeviceProfileDelete(conductortest.NewContext(w.T, true, ""), p); !errors.Is(err, rpc.Class{Module: "oslo_db.exception", Name: "DBReferenceError"}) {
			w.Errorf("a profile in use was deleted: %v", err)
		}

		w.Must(w.remote.ARQDeleteByUUID(conductortest.NewContext(w.T, true, ""), []string{uuid}))
		if err := w.remote.DeviceProfileDelete(conductortest.NewContext(w.T, true, ""), p); err != nil {
			w.Error(err)
		}
	})
}

// The required fields are those of Cyborg 17. An empty list of groups is accepted.
func TestIncompleteProfileIsRejected(t *testing.T) {
	run(t, setup{}, func(w *world) {
		for name, tt := range map[string]struct {
			profile cyborg.DeviceProfile
			class   string
			text    string
		}{
			"no name":            {cyborg.DeviceProfile{Groups: ovo.Of([]any{})}, "ObjectActionError", "Object action create failed because: name is required"},
			"no groups":          {cyborg.DeviceProfile{Name: ovo.Of("a")}, "DeviceProfileGroupsExpected", "DeviceProfile needs groups field."},
			"neither":            {cyborg.DeviceProfile{}, "ObjectActionError", "Object action create failed because: name is required"},
			"an empty groups":    {cyborg.DeviceProfile{Name: ovo.Of("b"), Groups: ovo.Of([]any{})}, "", ""},
			"a name of no chars": {cyborg.DeviceProfile{Name: ovo.Of(""), Groups: ovo.Of([]any{})}, "", ""},
		} {
			_, err := w.remote.DeviceProfileCreate(conductortest.NewContext(w.T, true, ""), &tt.profile)
			if tt.class == "" {
				if err != nil {
					w.Errorf("%s: the profile is refused: %v", name, err)
				}
				continue
			}

			remote, ok := errors.AsType[*rpc.RemoteError](err)
			if !ok {
				w.Errorf("%s: error = %v, want a RemoteError", name, err)
				continue
			}

			if remote.Class.Name != tt.class || remote.Class.Module != cyborgrpc.Module {
				w.Errorf("%s: class = %v, want %s.%s", name, remote.Class, cyborgrpc.Module, tt.class)
			}
			if remote.Message != tt.text {
				w.Errorf("%s: message = %q, want %q", name, remote.Message, tt.text)
			}
			if remote.Code() != 500 {
				w.Errorf("%s: code = %d, want 500", name, remote.Code())
			}
		}

		profiles, err := w.Store.Profiles(w.Context())
		if err != nil || len(profiles) != 2 {
			w.Errorf("%d profiles are stored: %v", len(profiles), err)
		}
	})
}

// This test covers two kinds of calls: methods of the manager, and undeclared object methods.
func TestUnregisteredMethodsAreNotCallable(t *testing.T) {
	run(t, setup{}, func(w *world) {
		client := rpc.NewClient(w.Bus, rpc.ClientConfig{})
		defer func() { w.Must(client.Close(w.Context())) }()

		to := rpc.Remote{Client: client, Target: rpc.Target{Topic: cyborgrpc.ConductorTopic}}
		for _, name := range []string{"init_host", "periodic_tasks", "provider_report", "Close", "close", "Endpoint"} {
			m := rpc.NewMethod[map[string]any, any](name, "1.0")
			if _, err := m.Call(w.Context(), to, nil); !errors.Is(err, rpc.ErrNoSuchMethod) {
				w.Errorf("call of %s = %v, want ErrNoSuchMethod", name, err)
			}
		}

		for _, call := range [][2]string{{"DeviceList", "destroy"}, {"DeviceList", "obj_reset_changes"}, {"Device", "save"}} {
			_, err := w.remote.Indirection().ObjectClassActionVersions(w.Context(), call[0], call[1],
				ovo.Manifest{"DeviceList": "1.0", "Device": "1.5"}, json.RawMessage(`["h"]`), json.RawMessage(`{}`))
			if _, ok := errors.AsType[*cyborgrpc.UnsupportedMethodError](err); !ok {
				w.Errorf("call of %s.%s = %v, want an UnsupportedMethodError", call[0], call[1], err)
			}
		}
	})
}

// Transitions feed the metrics, and work in progress appears in the diagnostic report.
func TestTransitionsAreObserved(t *testing.T) {
	run(t, setup{}, func(w *world) {
		manager, working := w.Conductor.Manager, make(chan string, 1)
		w.agents.During = func() {
			var b strings.Builder
			manager.WriteInFlight(&b)
			working <- b.String()
			time.Sleep(time.Second)
		}

		w.report(reportedMdev(1))
		p := w.profile()
		uuids := []string{w.request(p, "mine"), w.request(p, "mine")}

		admin := conductortest.NewContext(w.T, true, "")
		bind := func(uuid string) error {
			return w.remote.ARQApplyPatch(admin, cyborgrpc.ARQPatches{binding(uuid, "4")}, map[string]cyborgrpc.ARQFields{uuid: fields("4")})
		}

		w.Must(bind(uuids[0]))
		if got := <-working; !strings.HasPrefix(got, "bind of "+uuids[0]+", for ") || strings.Count(got, "\n") != 1 {
			w.Errorf("in flight: %q", got)
		}

		if err := bind(uuids[1]); err == nil {
			w.Error("bound without a free handle")
		}

		w.Must(w.remote.ARQApplyPatch(admin, cyborgrpc.ARQPatches{unbinding(uuids[0])}, nil))
		<-working
		w.Must(w.remote.ARQDeleteByUUID(admin, uuids))

		families, err := w.Conductor.Metrics.Gather()
		w.Must(err)

		var got []string
		for _, family := range families {
			for _, m := range family.GetMetric() {
				if h := m.GetHistogram(); family.GetName() == "cyborg_arq_transition_seconds" {
					got = append(got, fmt.Sprintf("%s: %d in %g s", m.GetLabel()[0].GetValue(), h.GetSampleCount(), h.GetSampleSum()))
				}
			}
		}

		if diff := cmp.Diff([]string{"BindFailed: 1 in 0 s", "Bound: 1 in 1 s", "Deleted: 2 in 0 s", "Unbound: 1 in 1 s"}, got); diff != "" {
			w.Error(diff)
		}

		var b strings.Builder
		if manager.WriteInFlight(&b); b.Len() > 0 {
			w.Errorf("still in flight: %s", b.String())
		}
	})
}
