package manage_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/cmd/manage"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/reconcile/placement/memory"
)

// hostFixture simulates the host cn1 with a database, Placement and Nova. The fake Nova answers every lookup with
// novaStatus.
type hostFixture struct {
	*testing.T
	config       string
	store        *store.Store
	placement    memory.Placement
	root         memory.ResourceProvider
	novaStatus   atomic.Int32
	unprivileged atomic.Bool // Nova refuses to list the servers of all projects
}

func newHostFixture(t *testing.T) *hostFixture {
	f := &hostFixture{T: t, config: filepath.Join(t.TempDir(), "cyborg.conf")}
	mux := http.NewServeMux()
	mux.Handle("/", memory.New(&f.placement))
	mux.HandleFunc("/v2.1/servers/detail", func(w http.ResponseWriter, _ *http.Request) {
		if f.unprivileged.Load() {
			w.WriteHeader(http.StatusForbidden)
		}
		fmt.Fprint(w, `{"servers": []}`)
	})
	mux.HandleFunc("/v2.1/servers/{id}", func(w http.ResponseWriter, r *http.Request) {
		if f.novaStatus.Load() == http.StatusNotFound {
			http.Error(w, `{"itemNotFound": {"code": 404}}`, http.StatusNotFound)
			return
		}
		w.WriteHeader(int(f.novaStatus.Load()))
		fmt.Fprintf(w, `{"server": {"id": %q, "status": "ACTIVE", "OS-EXT-SRV-ATTR:host": "cn1"}}`, r.PathValue("id"))
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	database := "sqlite:///" + f.config + ".sqlite"
	f.ok(os.WriteFile(f.config, fmt.Appendf(nil, "[database]\nconnection = %s\n[placement]\nauth_type = none\nendpoint_override = %s\n"+
		"[nova]\nauth_type = none\nendpoint_override = %[2]s/v2.1\n", database, server.URL), 0o600))
	var err error
	f.store, err = store.Connect(t.Context(), store.Config{URL: database, Unsynced: true})
	f.ok(err)
	t.Cleanup(func() { f.ok(f.store.Close()) })
	f.root, err = f.placement.CreateProvider("", "cn1", "")
	f.ok(errors.Join(err, f.store.Upgrade(t.Context(), "")))
	return f
}

func (f *hostFixture) ok(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// report reports the devices cn1_0 to cn1_(n-1).
func (f *hostFixture) report(n int) {
	devices := make([]reconcile.Device, n)
	for i := range devices {
		address := fmt.Sprintf(`{"domain": "0000", "bus": "25", "device": "00", "function": "%d"}`, i)
		devices[i] = reconcile.Device{
			Type: "FPGA", Vendor: "8086", Model: "m", ControlPath: reconcile.ControlPath{Type: "PCI", Info: address},
			Deployables: []reconcile.Deployable{{
				Name: fmt.Sprint("cn1_", i), NumAccelerators: 1, Attributes: []reconcile.Attribute{{Key: "rc", Value: "FPGA"}},
				Handles: []reconcile.Handle{{Type: arq.HandlePCI, Info: address}},
			}},
		}
	}
	_, err := (&reconcile.Runner{Store: f.store, Placement: &f.placement, KeepProviders: true}).Run(f.Context(), "cn1", devices)
	f.ok(err)
}

func (f *hostFixture) bind(deployable string) arq.Request {
	profile, err := f.store.CreateProfile(f.Context(), store.Profile{Name: deployable, Groups: []arq.Group{{{Key: "resources:FPGA", Value: "1"}}}})
	f.ok(err)
	created, err := f.store.CreateARQs(f.Context(), []arq.New{{ProfileID: profile.ID}})
	f.ok(err)
	q, err := f.store.Begin(f.Context(), arq.Bind{UUID: created[0].UUID, Hostname: "cn1", DeviceRPUUID: reconcile.ProviderUUID(deployable), InstanceUUID: uuid.NewString()})
	f.ok(err)
	return q
}

// run runs a command, checks its exit code and a part of its output, and returns the output.
func (f *hostFixture) run(command string, wantCode int, wantText string) string {
	f.Helper()
	var out strings.Builder
	code := manage.Tool{}.Main(f.Context(), service.Invocation{Args: append(strings.Fields(command), "--config-file", f.config), Stdout: &out, Stderr: &out})
	if code != wantCode || !strings.Contains(out.String(), wantText) {
		f.Errorf("%s: exit code %d, want %d and %q in:\n%s", command, code, wantCode, wantText, &out)
	}
	return out.String()
}

func TestARQReleaseNeedsEvidenceOrForce(t *testing.T) {
	t.Parallel()
	f := newHostFixture(t)
	f.report(2)
	healthy, orphan := f.bind("cn1_0"), f.bind("cn1_1")
	f.ok(f.placement.PutAllocations(healthy.InstanceUUID, nil, memory.Consumer{Allocations: map[string]map[string]int{healthy.DeviceRPUUID: {"FPGA": 1}}}))
	f.run("arq list", 0, healthy.UUID)
	if out := f.run("arq list --orphaned --json", 0, orphan.UUID); strings.Contains(out, healthy.UUID) {
		t.Errorf("an allocated ARQ is listed as orphaned:\n%s", out)
	}
	for status, reason := range map[int32]string{200: "is ACTIVE on host cn1", 403: "permission", 500: "HTTP 500"} {
		f.novaStatus.Store(status)
		f.run("arq release "+orphan.UUID, 1, reason)
	}
	f.novaStatus.Store(404)
	f.unprivileged.Store(true) // Nova hides the servers of other projects with a 404
	f.run("arq release "+orphan.UUID, 1, "permission")
	f.unprivileged.Store(false)
	f.run("arq release "+healthy.UUID, 1, "still has an allocation")
	f.run("arq release --dry-run "+orphan.UUID, 0, "would release")
	f.run("arq release "+orphan.UUID, 0, "not found in Nova")
	f.run("arq release "+orphan.UUID, 1, "no ARQ has")
	f.run("arq release --force "+healthy.UUID, 0, "released")
	if log, err := f.store.AuditLog(t.Context()); err != nil || len(log) != 2 || log[0].Subject != orphan.UUID || !strings.Contains(log[1].Detail, "forced") {
		t.Errorf("AuditLog() = %+v, %v", log, err)
	}
}

func TestProviderPruneDeletesOnlyEmptyCyborgProviders(t *testing.T) {
	t.Parallel()
	f := newHostFixture(t)
	wantProviders := func(want int) {
		t.Helper()
		if got := f.placement.Providers("", "", ""); len(got) != want {
			t.Errorf("providers %v, want %d", got, want)
		}
	}
	f.report(2)
	f.report(1)
	_, err := f.placement.CreateProvider("", "empty provider of Nova", f.root.UUID)
	f.ok(err)
	_, err = f.placement.Sync(t.Context(), reconcile.ProviderState{UUID: reconcile.ProviderUUID("lost"), Name: "lost", Parent: f.root.UUID, Class: "FPGA", Total: 1})
	f.ok(err)
	f.run("provider prune cn1 --dry-run", 0, "would remove provider cn1_1")
	wantProviders(5)
	f.run("provider prune cn1", 0, "nova-compute")
	wantProviders(4)
	f.run("provider prune cn1", 0, "no empty providers")
	f.run("provider prune cn2", 1, "cn2")
	f.report(0)
	f.run("host forget cn1", 0, "removed provider cn1_0")
	wantProviders(3)
}
