//go:build integration && linux

package overload

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
)

// The tokens of the fake Keystone have the form PROJECT:ROLE. It takes half a second for a project that begins with
// "slow", and rejects the role "invalid".
const (
	busyToken    = "busy:member"
	otherToken   = "other:member"
	serviceToken = "services:service"
)

func serveKeystone(w http.ResponseWriter, r *http.Request) {
	project, role, _ := strings.Cut(r.Header.Get("X-Subject-Token"), ":")
	w.Header().Set("X-Subject-Token", "own")

	if strings.HasPrefix(project, "slow") {
		time.Sleep(500 * time.Millisecond)
	}

	if role == "invalid" {
		w.WriteHeader(http.StatusNotFound)
		return
	}

	if r.Method == http.MethodPost {
		w.WriteHeader(http.StatusCreated)
	}

	fmt.Fprintf(w, `{"token": {"expires_at": "2099-01-01T00:00:00Z", "user": {"id": "u"}, "project": {"id": %q}, "roles": [{"name": %q}],
		"catalog": [{"type": "identity", "endpoints": [{"interface": "internal", "url": "http://%s/v3"}]}]}}`, project, role, r.Host)
}

// install builds cyborg-api and creates a database in which the busy project has listRows ARQs.
func install(t *testing.T) (dir string) {
	dir = t.TempDir()
	if out, err := exec.Command("go", "build", "-o", dir, "github.com/go-cyborg/cyborg/daemons/cyborg-api").CombinedOutput(); err != nil {
		t.Fatalf("build cyborg-api: %v\n%s", err, out)
	}

	s, err := store.Connect(t.Context(), store.Config{URL: "sqlite:///" + dir + "/db", Unsynced: true})
	testutil.Must(t, err)
	defer s.Close()

	testutil.Must(t, s.Upgrade(t.Context(), store.Head))
	db, err := sql.Open("sqlite", dir+"/db")
	testutil.Must(t, err)
	defer db.Close()

	_, err = db.Exec(`INSERT INTO device_profiles (id, uuid, name, profile_json) VALUES (1, 'p', 'p', '{"groups": [{"resources:FPGA": "1"}]}')`)
	testutil.Must(t, err)

	_, err = db.Exec(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ?)
		INSERT INTO extended_accelerator_requests (uuid, project_id, state, substate, device_profile_id, device_profile_group_id)
		SELECT printf('00000000-0000-4000-8000-%012d', i), 'busy', 'Initial', 'Initial', 1, 0 FROM n`, listRows)
	testutil.Must(t, err)

	return dir
}

// process is a running cyborg-api with default limits and no working message bus.
type process struct {
	pid                 int
	address, operations string
}

// freeAddresses returns two different loopback addresses.
func freeAddresses(t *testing.T) (addresses [2]string) {
	for i := range addresses {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		testutil.Must(t, err)
		defer l.Close()
		addresses[i] = l.Addr().String()
	}

	return addresses
}

// start runs the API with its data segment capped at 1 GiB.
func start(t *testing.T, installed string) *process {
	keystone := httptest.NewServer(http.HandlerFunc(serveKeystone))
	t.Cleanup(keystone.Close)

	addresses := freeAddresses(t)
	p, dir := &process{address: addresses[0], operations: addresses[1]}, t.TempDir()
	_, port, _ := net.SplitHostPort(p.address)
	login := "auth_type = password\nauth_url = " + keystone.URL + "/v3\nusername = c\npassword = p\nuser_domain_id = default\nproject_id = services"

	testutil.Must(t, os.WriteFile(dir+"/cyborg.conf", []byte(strings.Join([]string{
		"[DEFAULT]", "state_path = " + dir, "transport_url = rabbit://u:p@" + keystone.Listener.Addr().String() + "/",
		"[api]", "port = " + port, "[operations]", "listen = " + p.operations,
		"[database]", "connection = sqlite:///" + installed + "/db", "[keystone_authtoken]", login, "[placement]", login,
	}, "\n")), 0o600))

	log, err := os.Create(dir + "/log")
	testutil.Must(t, err)
	defer log.Close()

	cmd := exec.CommandContext(t.Context(), "sh", "-c", `ulimit -d 1048576 && exec "$0" --config-file "$1"`,
		filepath.Join(installed, "cyborg-api"), dir+"/cyborg.conf")
	cmd.Stdout, cmd.Stderr, cmd.Env, cmd.SysProcAttr = log, log, []string{}, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	testutil.Must(t, cmd.Start())
	p.pid = cmd.Process.Pid
	t.Cleanup(func() {
		cmd.Wait()
		if text, _ := os.ReadFile(log.Name()); t.Failed() {
			t.Logf("end of the log:\n%s", text[max(len(text)-3000, 0):])
		}
	})

	testutil.Eventually(t, time.Minute, "the API answers", func() bool { return p.status(t.Context(), http.MethodGet, "/healthcheck") == http.StatusOK })
	return p
}

// send makes a request on a new connection, with an optional user token and service token.
func (p *process) send(ctx context.Context, method, path string, tokens ...string) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, method, "http://"+p.address+path, nil)
	if err != nil {
		return nil, err
	}

	r.Close = true
	for i, token := range tokens {
		r.Header.Set([]string{"X-Auth-Token", "X-Service-Token"}[i], token)
	}

	return http.DefaultClient.Do(r)
}

// status is like send, but returns only the status, or 0 if there was no response.
func (p *process) status(ctx context.Context, method, path string, tokens ...string) int {
	response, err := p.send(ctx, method, path, tokens...)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	return response.StatusCode
}

func (p *process) metric(t *testing.T, name string) float64 {
	response, err := http.Get("http://" + p.operations + "/metrics")
	testutil.Must(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	testutil.Must(t, err)
	return findNumber(t, text, name)
}

func (p *process) peakMiB(t *testing.T) float64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.pid))
	testutil.Must(t, err)
	return findNumber(t, text, "VmHWM:") / 1024
}

// findNumber returns the number that follows a label at the start of a line.
func findNumber(t *testing.T, text []byte, label string) float64 {
	match := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(label) + `\s+(\S+)`).FindSubmatch(text)
	if match == nil {
		t.Fatalf("%s is missing in:\n%s", label, text)
	}

	n, err := strconv.ParseFloat(string(match[1]), 64)
	testutil.Must(t, err)
	return n
}
