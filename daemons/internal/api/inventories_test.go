package api

import (
	"context"
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/go-cyborg/cyborg/daemons/internal/api/policy"
	"github.com/go-cyborg/cyborg/reconcile"
)

// reserver is a fake that records Placement writes. It calls the hook "meanwhile" before each write.
type reserver struct {
	written   []reconcile.ProviderState
	meanwhile func()
	err       error
}

func (r *reserver) Reserve(ctx context.Context, p reconcile.ProviderState) (int, error) {
	if r.meanwhile != nil {
		r.meanwhile()
		fresh, err := p.Refresh(ctx)
		if err != nil {
			return 0, err
		}
		p = fresh
	}
	r.written = append(r.written, p)
	return 1, r.err
}

func TestStatusOfADeviceReachesPlacement(t *testing.T) {
	t.Parallel()
	var r reserver
	w := newWorld(t, Config{}, policy.Config{})
	w.Inventories = DeviceInventories{Devices: w.store, Placement: &r}
	w.must(t, 204, "POST", "/v2/devices/"+recordedDevice+"/disable", "")
	w.must(t, 204, "POST", "/v2/devices/"+recordedDevice+"/enable", "")
	want := []reconcile.ProviderState{
		{UUID: recordedProvider, Name: "peer-host-1_FakeDevice", Known: true, Class: "FPGA", Total: 16, Reserved: 16, SameTraits: true},
		{UUID: recordedProvider, Name: "peer-host-1_FakeDevice", Known: true, Class: "FPGA", Total: 16, SameTraits: true},
	}
	if diff := cmp.Diff(want, r.written, cmpopts.IgnoreFields(reconcile.ProviderState{}, "Refresh")); diff != "" {
		t.Error(diff)
	}
}

// After a write conflict in Placement, the rows are read again and the retry uses their current state.
func TestStatusIsReadAgainAfterAConflict(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Config{}, policy.Config{})
	r := reserver{meanwhile: func() {
		if _, err := w.store.SetDeviceStatus(t.Context(), recordedDevice, statusEnabled); err != nil {
			t.Error(err)
		}
	}}
	w.Inventories = DeviceInventories{Devices: w.store, Placement: &r}
	w.must(t, 204, "POST", "/v2/devices/"+recordedDevice+"/disable", "")
	if len(r.written) != 0 { // the request that enabled the device does the write
		t.Errorf("written %+v", r.written)
	}
}

func TestWithdrawnDeployablesAreLeftAlone(t *testing.T) {
	t.Parallel()
	var r reserver
	w := newWorld(t, Config{}, policy.Config{})
	w.Inventories = DeviceInventories{Devices: w.store, Placement: &r}
	if _, err := w.db.ExecContext(t.Context(), "UPDATE deployables SET rp_uuid = NULL"); err != nil {
		t.Fatal(err)
	}
	w.must(t, 204, "POST", "/v2/devices/"+recordedDevice+"/enable", "")
	if len(r.written) != 0 {
		t.Errorf("written %+v", r.written)
	}
}

func TestStatusStaysWhenPlacementFails(t *testing.T) {
	t.Parallel()
	r := reserver{err: errors.New("connection refused")}
	w := newWorld(t, Config{}, policy.Config{})
	w.Inventories = DeviceInventories{Devices: w.store, Placement: &r}
	w.must(t, 500, "POST", "/v2/devices/"+recordedDevice+"/disable", "")
	d, err := w.store.DeviceByUUID(t.Context(), recordedDevice)
	if err != nil || d.Status != statusMaintaining {
		t.Errorf("status %s, %v", d.Status, err)
	}
}

// An enabled device stays withdrawn until Placement is updated. If the update fails, the next report publishes the device.
func TestEnabledDeviceIsPublishedAgain(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Config{}, policy.Config{})
	offer := func() string {
		p, err := w.store.DeployableByUUID(t.Context(), recordedDeployable)
		if err != nil {
			t.Fatal(err)
		}
		if p.RPUUID == nil {
			return ""
		}
		return *p.RPUUID
	}
	var during string
	r := reserver{meanwhile: func() { during = offer() }}
	w.Inventories = DeviceInventories{Devices: w.store, Placement: &r}
	w.must(t, 204, "POST", "/v2/devices/"+recordedDevice+"/disable", "")
	w.must(t, 204, "POST", "/v2/devices/"+recordedDevice+"/enable", "")
	if during != "" || offer() != recordedProvider {
		t.Errorf("offer %q during the write, %q after it", during, offer())
	}
	r.err = errors.New("connection refused")
	w.must(t, 500, "POST", "/v2/devices/"+recordedDevice+"/disable", "")
	w.must(t, 500, "POST", "/v2/devices/"+recordedDevice+"/enable", "")
	if offer() != "" {
		t.Error("the device is published although Placement shows it reserved")
	}
}

// Enabling a device that needs cleanup does not make it schedulable.
func TestUncleanDeviceStaysReserved(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Config{}, policy.Config{})
	var r reserver
	w.Inventories = DeviceInventories{Devices: w.store, Placement: &r}
	if _, err := w.db.ExecContext(t.Context(), "UPDATE devices SET type = 'NVME', device_state = 'pending_cleaning', status = 'maintaining'"); err != nil {
		t.Fatal(err)
	}
	w.must(t, 204, "POST", "/v2/devices/"+recordedDevice+"/enable", "")
	p, err := w.store.DeployableByUUID(t.Context(), recordedDeployable)
	if err != nil || p.RPUUID != nil || len(r.written) != 1 || r.written[0].Reserved != r.written[0].Total {
		t.Errorf("offer %v, written %+v, %v", p.RPUUID, r.written, err)
	}
}
