package nvmecleanup_test

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/rpc"
)

const slotOne = "0000:01:00.0"

// want checks the state and reservation of the only device.
func (w *world) want(state reconcile.DeviceState, reserved int) {
	w.t.Helper()
	have, err := w.store.Inventory(w.t.Context(), hostname)
	if err != nil || len(have.Devices) != 1 {
		w.t.Fatalf("%d devices, %v", len(have.Devices), err)
	}
	d := have.Devices[0]
	p := d.Deployables[0]
	inventories, _, err := w.placement.Inventories(reconcile.ProviderUUID(p.Name))
	if err != nil {
		w.t.Fatal(err)
	}
	if got := inventories["CUSTOM_NVME"]; d.State != state || got.Total != 1 || got.Reserved != reserved || p.Handles[0].InUse != (state != reconcile.StateAvailable) {
		w.t.Errorf("%s, in use %t, Placement %+v; want %s, %d reserved", d.State, p.Handles[0].InUse, got, state, reserved)
	}
}

// bind gives the device at slotOne to a new request.
func (w *world) bind() (request string) {
	w.t.Helper()
	request, state := w.bindOn(hostname, slotOne)
	if state != arq.Bound {
		w.t.Fatalf("the request is %s", state)
	}
	// A concurrent report might be writing the Placement reservation on behalf of the bind. Let that report finish.
	pass(time.Nanosecond)
	return request
}

// bindOn gives the device at an address of a host to a new request.
func (w *world) bindOn(host, address string) (request string, state arq.State) {
	w.t.Helper()
	return w.ask(rpc.WithRequest(w.t.Context(), rpc.AdminContext()), reconcile.ProviderUUID(host+"_"+address), host, uuid.NewString())
}

// ask binds a new request through the conductor and returns its state.
func (w *world) ask(ctx context.Context, provider, host, guest string) (request string, state arq.State) {
	w.t.Helper()
	made, err := w.store.CreateARQs(ctx, []arq.New{{ProfileID: w.profile, ProjectID: "p"}})
	if err != nil {
		w.t.Fatal(err)
	}
	request = made[0].UUID
	_ = w.api.ARQApplyPatch(ctx, cyborgrpc.ARQPatches{{UUID: request, Ops: []cyborgrpc.PatchOp{{Op: cyborgrpc.OpAdd, Path: "/hostname"}}}},
		map[string]cyborgrpc.ARQFields{request: {Hostname: &host, DeviceRPUUID: &provider, InstanceUUID: &guest}}) // the outcome is read from the database
	q, err := w.store.Request(context.WithoutCancel(ctx), request)
	if err != nil {
		w.t.Fatal(err)
	}
	return request, q.State
}

// unbind deletes a request.
func (w *world) unbind(request string) {
	w.t.Helper()
	w.check(w.api.ARQDeleteByUUID(rpc.WithRequest(w.t.Context(), rpc.AdminContext()), []string{request}))
}

// says checks that the driver's status contains reason.
func (w *world) says(reason string) {
	w.t.Helper()
	if said := fmt.Sprint(w.drives.Drives()); !strings.Contains(said, reason) {
		w.t.Errorf("status: %s, want %q", said, reason)
	}
}

// wantNone checks that no device is stored and that the driver's status contains reason.
func (w *world) wantNone(reason string) {
	w.t.Helper()
	have, err := w.store.Inventory(w.t.Context(), hostname)
	w.check(err)
	if len(have.Devices) > 0 {
		w.t.Errorf("stored: %+v", have.Devices)
	}
	said := ""
	for _, d := range w.drives.Drives() {
		said += d.Reason
	}
	if !strings.Contains(said, reason) || reason == "" && said != "" {
		w.t.Errorf("status: %q, want %q", said, reason)
	}
}

// device returns the stored device at an address, or the zero value.
func (w *world) device(address string) (out reconcile.Device) {
	w.t.Helper()
	have, err := w.store.Inventory(w.t.Context(), hostname)
	w.check(err)
	for _, d := range have.Devices {
		if strings.HasSuffix(d.Deployables[0].Name, address) {
			return d
		}
	}
	return out
}
