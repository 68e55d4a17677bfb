package conductor_test

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/cmd/manage"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/messaging"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/rpc"
)

const strandedServer = "11111111-1111-4111-8111-111111111111"

// sharedBus is a bus that stays open after a command has closed it.
type sharedBus struct{ rpc.Transport }

func (sharedBus) Close(context.Context) error { return nil }

func (w *toolFixture) wantManageOutput(code int, text string, args ...string) {
	w.t.Helper()
	var out bytes.Buffer
	tool := manage.Tool{OpenBus: func(*config.Config) (messaging.Bus, error) { return sharedBus{w.bus}, nil }}
	got := tool.Main(w.t.Context(), service.Invocation{Args: append([]string{"--config-file", w.file}, args...), Stdout: &out, Stderr: &out})
	if got != code || !strings.Contains(out.String(), text) {
		w.t.Errorf("%v: exit code %d, want %d and %q:\n%s", args, got, code, text, &out)
	}
}

func (w *toolFixture) requireNoError(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func TestAllowEraseNeedsAReasonAndIsAudited(t *testing.T) {
	t.Parallel()
	w := newToolFixture(t)
	id, _ := w.insertFailedDrive()
	w.wantManageOutput(1, "pending_cleaning", "nvme", "allow-erase", id, "--reason", "ticket 7")
	w.requireNoError(w.store.RetryCleanup(t.Context(), id))
	w.requireNoError(w.store.SetEraseWait(t.Context(), id, strandedServer, "erase is waiting"))
	w.wantManageOutput(0, "erase is waiting", "nvme", "list")
	w.wantManageOutput(0, strandedServer, "nvme", "list", "--json")
	w.wantManageOutput(2, "--reason is required", "nvme", "allow-erase", id)
	w.wantManageOutput(0, "will be erased", "nvme", "allow-erase", id, "--reason", "ticket 7")
	w.wantManageOutput(0, "ticket 7", "audit-log")
}

// bindAndDeleteVGPU gives the stranded server a vGPU and deletes its ARQ. It returns the lease of the pending removal.
func (w *toolFixture) bindAndDeleteVGPU(host string) (attempt string) {
	ctx := w.t.Context()
	_, err := w.placement.CreateProvider("", host, "")
	w.requireNoError(err)
	const info = `{"domain": "0000", "bus": "0a", "device": "00", "function": "0", "asked_type": "nvidia-1"}`
	_, err = (&reconcile.Runner{Store: w.store, Placement: w.client}).Run(ctx, host, []reconcile.Device{{
		Type: "GPU", Vendor: "10de", Model: "T4", ControlPath: reconcile.ControlPath{Type: "PCI", Info: info},
		Deployables: []reconcile.Deployable{{
			Name: "gpu", NumAccelerators: 1, Attributes: []reconcile.Attribute{{Key: "rc", Value: "VGPU"}},
			Handles: []reconcile.Handle{{Type: arq.HandleMDEV, Info: info}},
		}},
	}})
	w.requireNoError(err)
	_, err = w.store.CreateProfile(ctx, store.Profile{Name: "vgpu", Groups: []arq.Group{{{Key: "resources:VGPU", Value: "1"}}}})
	w.requireNoError(err)
	created, err := w.store.CreateARQs(ctx, []arq.New{{ProfileName: "vgpu"}})
	w.requireNoError(err)
	q, err := w.store.Begin(ctx, arq.Bind{UUID: created[0].UUID, Hostname: host, DeviceRPUUID: reconcile.ProviderUUID("gpu"), InstanceUUID: strandedServer})
	w.requireNoError(err)
	_, err = w.store.Finish(ctx, q, arq.Outcome{Event: arq.EventStepDone})
	w.requireNoError(err)
	released, err := w.store.Release(ctx, q.UUID, arq.LeaveDelete)
	w.requireNoError(err)
	return store.Attempt(released.Before)
}

func TestRestoreRecreatesAMediatedDeviceAfterItsRemoval(t *testing.T) {
	t.Parallel()
	const host = "gpu-host"
	w := newToolFixture(t)
	nova := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(rw, `{"migrations": [{"status": "failed"}],
			"server": {"id": %q, "tenant_id": "p", "user_id": "u", "OS-EXT-SRV-ATTR:host": %q}}`, strandedServer, host)
	}))
	t.Cleanup(nova.Close)
	w.configure("[nova]\nauth_type = none\nendpoint_override = " + nova.URL + "/v2.1\n")
	var created atomic.Int32
	agent := rpc.NewEndpoint("", cyborgrpc.AgentVersion)
	cyborgrpc.CreateVGPUMdev.Handle(agent, func(context.Context, cyborgrpc.MdevArgs) (rpc.Null, error) {
		created.Add(1)
		return rpc.Null{}, nil
	})
	serveEndpoint(t, w.bus, host, agent)

	removal := w.bindAndDeleteVGPU(host)
	w.wantManageOutput(2, "not an instance UUID", "arq", "restore", "web-1")
	w.wantManageOutput(1, "has not removed a mediated device", "arq", "restore", strandedServer)
	w.requireNoError(w.store.EndStep(t.Context(), removal, ""))
	w.wantManageOutput(0, "nothing was changed", "arq", "restore", strandedServer, "--dry-run")
	w.wantManageOutput(0, "repair the allocation", "arq", "restore", strandedServer)
	if n := created.Load(); n != 1 {
		t.Errorf("the agent created %d mediated devices, want 1", n)
	}
}
