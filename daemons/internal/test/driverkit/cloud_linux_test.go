package driverkit_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/test/peerstack"
	"github.com/go-cyborg/cyborg/pci/sysfs/recorded"
	"github.com/go-cyborg/cyborg/reconcile/placement/memory"
)

const (
	module  = "github.com/go-cyborg/cyborg"
	example = "gpu-cleanup-agent"
	host    = "compute-1"
	gpu     = "0000:25:00.0" // PCI address of the GPU, and name of the file that simulates its memory
)

// scrubTool empties the GPU's memory. It stalls while the file "stall" exists.
const scrubTool = `#!/bin/sh
echo "$1" > started
while [ -e stall ]; do sleep 0.1; done
: > "$1"
`

const configTemplate = `[DEFAULT]
host = compute-1
transport_url = %[1]s
state_path = %[2]s
[agent]
resource_provider_name = compute-1
enabled_drivers = scrubbed_gpu
[scrubbed_gpu]
product = 10de:25b6
command = %[2]s/scrub
[upgrade_levels]
agent = 1.1
[api]
auth_strategy = noauth
host_ip = 127.0.0.1
port = %[4]s
[database]
connection = sqlite:///%[2]s/cyborg.sqlite
[placement]
auth_type = none
endpoint_override = %[3]s/placement
[nova]
auth_type = none
endpoint_override = %[3]s/nova
`

// cloud runs the daemons as processes on RabbitMQ. Placement, Nova and the GPU are simulated.
type cloud struct {
	*testing.T
	dir, api  string
	placement *memory.Placement
	servers   sync.Map // UUIDs of the instances that exist in Nova
}

func newCloud(t *testing.T) *cloud {
	t.Helper()
	bus := peerstack.Vhost(t)
	c := &cloud{T: t, dir: t.TempDir(), placement: &memory.Placement{}}
	c.buildPrograms()
	tree, err := recorded.ParseDevices(gpu + "  10de  25b6  030200  nvidia  0\n")
	c.check(err)
	c.check(tree.Expand(c.path("sys")))
	_, err = c.placement.CreateProvider("", host, "")
	c.check(err)
	mux := http.NewServeMux()
	mux.Handle("/placement/", http.StripPrefix("/placement", memory.New(c.placement)))
	mux.HandleFunc("POST /nova/", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"events": []}`) })
	mux.HandleFunc("GET /nova/", func(w http.ResponseWriter, r *http.Request) {
		id := filepath.Base(r.URL.Path)
		if _, ok := c.servers.Load(id); !ok {
			http.Error(w, `{"itemNotFound": {"code": 404}}`, http.StatusNotFound)
			return
		}
		fmt.Fprintf(w, `{"server": {"id": %q, "tenant_id": "p", "OS-EXT-SRV-ATTR:host": %q}}`, id, host)
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	port := c.findFreePort()
	c.api = "http://127.0.0.1:" + port + "/v2"
	c.write("cyborg.conf", fmt.Sprintf(configTemplate, bus, c.dir, server.URL, port))
	c.write("scrub", scrubTool)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.read("log"))
		}
	})
	c.run(c.command("cyborg-dbsync", "upgrade"))
	c.start("cyborg-conductor")
	c.start("cyborg-api")
	return c
}

// buildPrograms builds the daemons and the example agent. The example is built in a separate module, so that it cannot
// import internal packages.
func (c *cloud) buildPrograms() {
	root, err := filepath.Abs("../../../..")
	c.check(err)
	for _, name := range []string{"go.mod", "go.sum", "examples/" + example + "/main.go"} {
		content, err := os.ReadFile(filepath.Join(root, name))
		c.check(err)
		c.write(filepath.Base(name), string(content))
	}
	for _, args := range [][]string{
		{"-C", root, "build", "-ldflags=-s -w", "-o", c.dir + "/", "./daemons/cyborg-api", "./daemons/cyborg-conductor", "./daemons/cyborg-dbsync"},
		{"-C", c.dir, "mod", "edit", "-module=example.org/vendor-agent", "-require=" + module + "@v0.0.0", "-replace=" + module + "=" + root},
		{"-C", c.dir, "build", "-ldflags=-s -w", "-o", example},
	} {
		c.run(exec.CommandContext(c.Context(), "go", args...))
	}
}

func (c *cloud) findFreePort() string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	c.check(err)
	c.check(l.Close())
	return strings.TrimPrefix(l.Addr().String(), "127.0.0.1:")
}

func (c *cloud) command(program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(c.Context(), c.path(program), append([]string{"--config-file", c.path("cyborg.conf")}, args...)...)
	cmd.Dir, cmd.Env = c.dir, append(os.Environ(), "SYSFS="+c.path("sys"))
	return cmd
}

func (c *cloud) run(cmd *exec.Cmd) string {
	c.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		c.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}

// start runs a daemon. The returned function sends SIGKILL to the daemon and its children, as systemd does.
func (c *cloud) start(program string, environ ...string) (kill func()) {
	log, err := os.OpenFile(c.path("log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	c.check(err)
	cmd := c.command(program)
	cmd.Env, cmd.Stderr, cmd.SysProcAttr = append(cmd.Env, environ...), log, &syscall.SysProcAttr{Setpgid: true}
	c.check(cmd.Start())
	c.check(log.Close())
	kill = sync.OnceFunc(func() {
		c.check(syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL))
		_ = cmd.Wait() // always fails, because the process was killed
	})
	c.Cleanup(kill)
	return kill
}

// call sends an HTTP request and returns the status code, or 0 if no response arrives. If result is not nil, the body
// is decoded into it.
func (c *cloud) call(method, url, body string, result any) (status int) {
	c.Helper()
	request, err := http.NewRequestWithContext(c.Context(), method, url, strings.NewReader(body))
	c.check(err)
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	raw, err := io.ReadAll(response.Body)
	c.check(err)
	if result != nil && (response.StatusCode >= http.StatusBadRequest || json.Unmarshal(raw, result) != nil) {
		c.Fatalf("%s %s: %s: %s", method, url, response.Status, raw)
	}
	return response.StatusCode
}

func (c *cloud) waitFor(event string, isDone func() bool) {
	c.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !isDone(); <-time.After(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			c.Fatal("timed out waiting for " + event)
		}
	}
}

func (c *cloud) path(name string) string { return filepath.Join(c.dir, name) }

func (c *cloud) write(name, text string) { c.check(os.WriteFile(c.path(name), []byte(text), 0o700)) }

func (c *cloud) read(name string) string {
	content, err := os.ReadFile(c.path(name))
	c.check(err)
	return string(content)
}

func (c *cloud) check(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}
