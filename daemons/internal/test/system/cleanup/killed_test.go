package cleanup_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/rpc"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/agent/nvmedriver/simhost"
	agentcmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/agent"
	conductorcmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/conductor"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/test/peerstack"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/pci/sysfs/recorded"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/reconcile/placement/memory"
)

// These variables turn the test binary into a daemon. They give the program name, the socket of the simulated machine
// and the sysfs root.
const (
	daemonVariable  = "CYBORG_CUSTODY_DAEMON"
	machineVariable = "CYBORG_CUSTODY_MACHINE"
	treeVariable    = "CYBORG_CUSTODY_TREE"
)

// beDaemon runs a daemon and exits if daemonVariable is set.
func beDaemon() {
	name := os.Getenv(daemonVariable)
	if name == "" {
		return
	}

	v := service.Invocation{Args: os.Args[1:], Environ: os.Environ(), Stdout: os.Stdout, Stderr: os.Stderr}
	if name == conductorcmd.Program {
		os.Exit(conductorcmd.Daemon{}.Main(context.Background(), v))
	}

	client, err := rpc.Dial("unix", os.Getenv(machineVariable))
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}

	os.Exit(agentcmd.Daemon{Sysfs: os.Getenv(treeVariable), Drives: remoteMachine{client}}.Main(context.Background(), v))
}

// processes runs the conductor and the agent as separate processes, on a real RabbitMQ.
type processes struct {
	testing.TB
	folder    string
	host      *simhost.Host
	placement *memory.Placement
	store     *store.Store
	profile   int64
	daemons   map[string]*exec.Cmd
	logs      map[string]*bytes.Buffer
}

// TestIntegrationKilled sends SIGKILL to the agent, the conductor or both while a drive passes between guests. The
// drive must become schedulable again, without the previous guest's data.
func TestIntegrationKilled(t *testing.T) {
	t.Parallel()

	rounds := 20
	if testing.Short() {
		rounds = 4
	}

	c := newProcesses(t, func(plug func(string, nvmesim.Config)) {
		plug(slotOne, nvmesim.Config{Serial: "S1", Model: "simulated", SanitizeCrypto: true, Steps: 3})
	})

	random := rand.New(rand.NewPCG(1, 0))
	c.available()

	for round := range rounds {
		request, guest := c.bind(), uuid.NewString()
		secret := []byte("the secret of " + guest)
		if err := errors.Join(c.host.Assign(slotOne, guest), c.host.Write(slotOne, secret, int64(random.IntN(100))*4096)); err != nil {
			t.Fatal(err)
		}

		c.host.Leave(slotOne)
		if _, err := c.store.ReleaseARQ(t.Context(), request, arq.LeaveDelete); err != nil { // as the REST API does
			t.Fatal(err)
		}

		victims := [][]string{{agentcmd.Program}, {conductorcmd.Program}, {agentcmd.Program, conductorcmd.Program}}[random.IntN(3)]
		c.kill(agentcmd.Program) // the restart begins the erase at once
		c.start(agentcmd.Program)
		time.Sleep(time.Duration(random.IntN(2500)) * time.Millisecond)

		for _, name := range victims {
			c.kill(name)
		}

		for _, name := range victims {
			c.start(name)
		}

		c.available()
		if c.host.Holds(slotOne, secret) {
			t.Fatalf("round %d: the next guest can read what the last one wrote", round)
		}
	}

	for _, wrong := range c.host.Wrong() {
		t.Errorf("the simulated host reports a violation: %v", wrong)
	}
}

func newProcesses(t testing.TB, plug func(func(address string, drive nvmesim.Config))) *processes {
	t.Helper()

	bus := peerstack.Vhost(t)

	c := &processes{
		TB:        t,
		folder:    testutil.MemoryDir(t),
		host:      &simhost.Host{},
		placement: &memory.Placement{},
		daemons:   map[string]*exec.Cmd{},
		logs:      map[string]*bytes.Buffer{},
	}

	var table strings.Builder
	plug(func(address string, drive nvmesim.Config) {
		if err := c.host.Plug(address, drive); err != nil {
			t.Fatal(err)
		}
		fmt.Fprintln(&table, address+"  144d  a824  010802  nvme  -")
	})

	tree, err := recorded.ParseDevices(table.String())
	if err == nil {
		err = tree.Expand(filepath.Join(c.folder, "sys"))
	}
	if err != nil {
		t.Fatal(err)
	}

	l, err := net.Listen("unix", filepath.Join(c.folder, "machine"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })

	go serveMachine(l, c.host)
	if _, err := c.placement.CreateProvider("", hostname, ""); err != nil {
		t.Fatal(err)
	}

	mux := http.NewServeMux()
	mux.Handle("/placement/", http.StripPrefix("/placement", memory.New(c.placement)))

	mux.HandleFunc("GET /nova/", func(w http.ResponseWriter, _ *http.Request) { // Nova knows no server
		http.Error(w, `{"itemNotFound": {"code": 404}}`, http.StatusNotFound)
	})

	mux.HandleFunc("POST /nova/", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(`{"events": []}`)) })
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)

	text := fmt.Sprintf("[DEFAULT]\nhost = %[1]s\ntransport_url = %[2]s\nrpc_response_timeout = 5\nstate_path = %[3]s\n"+
		"[agent]\nresource_provider_name = %[1]s\nenabled_drivers = nvme_driver\n[nvme]\ndevice_spec = {}\n[upgrade_levels]\nagent = 1.1\n"+
		"[database]\nconnection = sqlite:///%[3]s/cyborg.sqlite\n[placement]\nauth_type = none\nendpoint_override = %[4]s/placement\n"+
		"[nova]\nauth_type = none\nendpoint_override = %[4]s/nova\n", hostname, bus, c.folder, server.URL)

	if err := os.WriteFile(filepath.Join(c.folder, "cyborg.conf"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}

	if c.store, err = store.Connect(t.Context(), store.Config{URL: "sqlite:///" + filepath.Join(c.folder, "cyborg.sqlite")}); err == nil {
		err = c.store.Upgrade(t.Context(), "")
	}
	if err != nil {
		t.Fatal(err)
	}

	p, err := c.store.CreateProfile(t.Context(), store.Profile{Name: "drive", Groups: []arq.Group{{{Key: "resources:CUSTOM_NVME", Value: "1"}}}})
	if err != nil {
		t.Fatal(err)
	}

	c.profile = p.ID
	t.Cleanup(func() {
		for name := range c.daemons {
			c.kill(name)
			if t.Failed() {
				t.Logf("%s: %s", name, c.logs[name])
			}
		}

		if err := c.store.Close(); err != nil {
			t.Error(err)
		}
	})

	c.start(conductorcmd.Program)
	c.start(agentcmd.Program)
	return c
}

func (c *processes) start(name string) {
	c.Helper()

	program, err := os.Executable()
	if err != nil {
		c.Fatal(err)
	}

	cmd := exec.CommandContext(context.WithoutCancel(c.Context()), program, "--config-file", filepath.Join(c.folder, "cyborg.conf"))
	cmd.Env = append(os.Environ(), daemonVariable+"="+name, machineVariable+"="+filepath.Join(c.folder, "machine"), treeVariable+"="+filepath.Join(c.folder, "sys"))
	log := &bytes.Buffer{}
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		c.Fatal(err)
	}

	c.daemons[name], c.logs[name] = cmd, log
}

func (c *processes) kill(name string) {
	c.Helper()
	if err := c.daemons[name].Process.Kill(); err != nil {
		c.Errorf("%s had ended: %v: %s", name, err, c.logs[name])
	}
	_ = c.daemons[name].Wait() // always fails, because the process was killed
}

// device returns the only stored device, or the zero value.
func (c *processes) device() reconcile.Device {
	c.Helper()

	have, err := c.store.Inventory(context.Background(), hostname)
	if err != nil {
		c.Fatal(err)
	}

	if len(have.Devices) == 0 {
		return reconcile.Device{}
	}

	return have.Devices[0]
}

// available waits until the drive is schedulable.
func (c *processes) available() {
	c.Helper()

	testutil.Retry(c, 100*time.Second, func() error {
		d := c.device()
		if d.State == reconcile.StateAvailable && d.Deployables[0].Offer != "" {
			inventories, _, err := c.placement.Inventories(d.Deployables[0].Offer)
			if err == nil && inventories["CUSTOM_NVME"].Reserved == 0 {
				return nil
			}
		}

		return fmt.Errorf("the drive is %q: %+v", d.State, d)
	})
}

// bind binds the drive directly in the database.
func (c *processes) bind() (request string) {
	c.Helper()

	made, err := c.store.CreateARQs(c.Context(), []arq.New{{ProfileID: c.profile, ProjectID: "p"}})
	if err != nil {
		c.Fatal(err)
	}

	provider := c.device().Deployables[0].Offer
	begun, err := c.store.BeginBind(c.Context(), arq.Bind{UUID: made[0].UUID, Hostname: hostname, DeviceRPUUID: provider, InstanceUUID: uuid.NewString()})
	if err != nil {
		c.Fatal(err)
	}

	if _, err := c.store.FinishBind(c.Context(), begun, arq.Outcome{Event: arq.EventStepDone}); err != nil {
		c.Fatal(err)
	}

	return made[0].UUID
}
