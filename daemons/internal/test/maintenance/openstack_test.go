//go:build integration && linux

package maintenance

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/api/authtoken"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/glance"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/keystone"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/nova"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
	"github.com/go-cyborg/cyborg/internal/testserver"
	"github.com/go-cyborg/cyborg/reconcile/placement"
)

// openStackState is what the fake services behind HAProxy keep for one cell.
type openStackState struct {
	validToken atomic.Int32
	isDown     atomic.Bool
	// countsLogins makes each token expire at once, and makes the login the cell's call.
	countsLogins atomic.Bool
}

// cellsByHost maps the Host header of a request to its cell.
var cellsByHost sync.Map

// serveOpenStack is a fake of Keystone, Placement, Nova and Glance. One body suits all their clients.
func serveOpenStack(w http.ResponseWriter, r *http.Request) {
	value, _ := cellsByHost.Load(r.Host)
	c := value.(*cell)
	state := &c.openStack
	if state.isDown.Load() {
		panic(http.ErrAbortHandler)
	}

	io.Copy(io.Discard, r.Body)

	token := strconv.Itoa(int(state.validToken.Load()))
	isLogin := r.Method == http.MethodPost && strings.HasSuffix(r.URL.Path, "/auth/tokens")
	if !isLogin && r.Header.Get("X-Auth-Token") != token {
		w.WriteHeader(http.StatusUnauthorized)
		return
	}

	id := c.currentID()
	if id == "" {
		time.Sleep(200 * time.Millisecond) // the concurrent first calls each get a connection
	}

	isImageContent := strings.HasSuffix(r.URL.Path, "/file") // the second request of a download
	if isLogin == state.countsLogins.Load() && !isImageContent {
		c.noteApplied(id)
	}

	expires := time.Now().Add(time.Hour)
	if state.countsLogins.Load() {
		expires = time.Now()
	}

	w.Header().Set("X-Subject-Token", token)
	w.Header().Set("Content-Type", "application/json")

	switch {
	case isLogin:
		w.WriteHeader(http.StatusCreated)
	case r.Method == http.MethodPut:
		w.WriteHeader(http.StatusNoContent)
		return
	}

	fmt.Fprintf(w, `{"allocations": {}, "token": {"expires_at": %q, "user": {"id": "u"}, "project": {"id": "p"},
		"catalog": [{"type": "identity", "endpoints": [{"interface": "internal", "url": "%s/v3"}]}]}}`, expires.UTC().Format(time.RFC3339), c.baseURL())
}

// startHAProxy starts the fake services behind HAProxy. With an authority, HAProxy ends TLS and offers HTTP/2, as in
// kolla-ansible.
func startHAProxy(t *testing.T, a *testserver.Authority) server {
	services := httptest.NewServer(http.HandlerFunc(serveOpenStack))
	t.Cleanup(services.Close)

	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	testutil.Must(t, err)
	defer listener.Close()

	socket, err := listener.File() // HAProxy inherits the socket, which therefore outlasts a restart
	testutil.Must(t, err)
	t.Cleanup(func() { socket.Close() })

	dir, stop := t.TempDir(), func() {}
	restart := func(a *testserver.Authority) {
		stop()

		bind := "fd@3"
		if a != nil {
			testutil.Must(t, os.WriteFile(dir+"/server.pem", slices.Concat(a.Read("server.pem"), a.Read("server.key")), 0o600))
			bind += fmt.Sprintf(" ssl crt %s/server.pem alpn h2,http/1.1 ca-file %s verify required", dir, a.File("ca.pem"))
		}

		file := filepath.Join(dir, "haproxy.cfg")
		testutil.Must(t, os.WriteFile(file, fmt.Appendf(nil, "global\n maxconn 200\n nbthread 1\nlisten openstack\n mode http\n"+
			" timeout connect 5s\n timeout client 1h\n timeout server 1m\n option http-server-close\n bind %s\n server fake %s\n",
			bind, services.Listener.Addr()), 0o600))

		cmd := exec.Command("/usr/sbin/haproxy", "-db", "-f", file)
		cmd.ExtraFiles, cmd.Stderr = []*os.File{socket}, t.Output()
		if err := cmd.Start(); err != nil {
			t.Errorf("%v; install the package haproxy", err)
			return
		}

		stop = func() {
			cmd.Process.Kill()
			cmd.Wait()
		}
	}
	t.Cleanup(func() { stop() })

	restart(a)
	if t.Failed() {
		t.FailNow()
	}

	return server{address: listener.Addr().String(), rotate: restart}
}

func (c *cell) baseURL() string {
	if c.kind.isPlain {
		return "http://" + c.address()
	}
	return "https://" + c.address()
}

// loadConfig returns a cyborg.conf in which every service is behind the cell's relay.
func (c *cell) loadConfig() *config.Config {
	cellsByHost.Store(c.address(), c)
	files := fmt.Sprintf("cafile = %s\ncertfile = %s\nkeyfile = %s\n", c.caFile, c.certFile, c.keyFile)
	login := files + "auth_type = password\nauth_url = " + c.baseURL() + "/v3\nuser_id = u\npassword = p\nproject_id = p\n"

	return loadConfig(c.T, "[keystone_authtoken]\n"+login+"token_cache_time = -1\n"+
		"[placement]\n"+login+"endpoint_override = "+c.baseURL()+"\n"+
		"[nova]\n"+login+"endpoint_override = "+c.baseURL()+"/v2.1\n"+
		"[glance]\n"+files+"endpoint_override = "+c.baseURL()+"/v2\n")
}

func loadConfig(t *testing.T, text string) *config.Config {
	schema, err := config.NewSchema(config.Options(config.Facts{Hostname: "h", FQDN: "h"}))
	testutil.Must(t, err)
	cfg, err := config.Load(schema, config.Source{Root: t.TempDir(), Assumed: text})
	testutil.Must(t, err)
	return cfg
}

func (c *cell) openSession(o keystone.Options) *keystone.Session {
	o.Log = c.logger
	session, err := keystone.New(o)
	testutil.Must(c, err)
	c.Cleanup(session.Close)
	return session
}

func connectValidator(c *cell) {
	o := authtoken.OptionsOf(c.loadConfig())
	o.Log = c.logger

	a, err := authtoken.New(o)
	testutil.Must(c, err)
	c.Cleanup(a.Close)

	var tokens atomic.Int32
	c.send = func(ctx context.Context, _ string) error {
		r := httptest.NewRequestWithContext(ctx, http.MethodDelete, "/v2/accelerator_requests", nil)
		r.Header.Set("X-Auth-Token", fmt.Sprint("user-", tokens.Add(1)))
		_, err := a.Authenticate(r)
		return err
	}
}

func connectLogin(c *cell) {
	c.openStack.countsLogins.Store(true)
	session := c.openSession(authtoken.OptionsOf(c.loadConfig()).Keystone) // the only session with a delay after a failed login
	c.send = func(ctx context.Context, _ string) error { return errOf(session.ListRoles(ctx)) }
}

func (c *cell) openPlacement() *placement.Client {
	return placement.New(c.openSession(keystone.OptionsOf(c.loadConfig(), "placement")).Service("placement"), placement.Config{})
}

func connectPlacementReader(c *cell) {
	client := c.openPlacement()
	c.send = func(ctx context.Context, _ string) error { return errOf(client.Allocations(ctx, "consumer")) }
}

func connectPlacementWriter(c *cell) {
	client := c.openPlacement()
	c.send = func(ctx context.Context, _ string) error {
		return client.SetAllocations(ctx, "consumer", placement.Allocations{})
	}
}

func connectNova(c *cell) {
	client := nova.New(c.openSession(keystone.OptionsOf(c.loadConfig(), "nova")).Service("compute"))
	c.send = func(ctx context.Context, id string) error { return client.Notify(ctx, []nova.Event{{Tag: id}}) }
}

func connectGlance(c *cell) {
	o := keystone.ImageSessionOptions(c.loadConfig())
	client := glance.New(c.openSession(o).Service("image"))
	c.send = func(ctx context.Context, _ string) error { return errOf(client.ByID(ctx, "image")) }
}

func connectDownloader(c *cell) {
	o := keystone.ImageOptions(c.loadConfig())
	o.Log = c.logger

	client, err := o.NewHTTPClient()
	testutil.Must(c, err)
	c.Cleanup(client.CloseIdleConnections)

	c.send = func(ctx context.Context, _ string) error {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second) // the agent allows 30 minutes
		defer cancel()
		return glance.Source{Endpoint: o.EndpointOverride, Token: "0", HTTP: client}.Download(ctx, "image", io.Discard)
	}
}

func errOf[T any](_ T, err error) error { return err }
