package api_test

import (
	"bytes"
	_ "embed"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	agentcmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/agent"
	apicmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/api"
	conductorcmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/conductor"
	"github.com/go-cyborg/cyborg/daemons/internal/cmd/dbsync"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
	"github.com/go-cyborg/cyborg/daemons/internal/test/peerstack"
)

// TestInteropClients: what works with the API of Cyborg 17 works with ours. All parts share one Keystone, Placement and
// database, and each has daemons of its own.
func TestInteropClients(t *testing.T) {
	c := newCloud(t)
	for _, part := range []struct {
		name string
		test func(*cloud)
	}{
		{"Commands", commands},
		{"SDK", sdk},
		{"SideBySide", sideBySide},
		{"GoClient", testGoClient},
		{"Nova", novaSequence},
		{"Inventory", inventory},
		{"Tempest", tempest},
	} {
		t.Run(part.name, func(t *testing.T) { part.test(&cloud{Stack: c.For(t), peer: c.peer, python: c.python}) })
	}
}

// cloud is a stack with the API of Cyborg 17 and the official clients.
type cloud struct {
	*peerstack.Stack
	peer    string // URL of the API of Cyborg 17, behind a front end that strips /accelerator as clients need it
	python  *peerstack.Python
	stopAPI func()
}

//go:embed testdata/interop/clients.py
var clientsScript string

func newCloud(t *testing.T) *cloud {
	t.Helper()
	s := peerstack.New(t, peerstack.Config{})
	var errs bytes.Buffer
	upgrade := dbsync.Program{Invocation: service.Invocation{
		Program: "cyborg-dbsync", Args: []string{"--config-file", s.File("cyborg.conf"), "upgrade"},
		Stdout: os.Stdout, Stderr: &errs,
	}}
	if code := upgrade.Run(t.Context()); code != 0 {
		t.Fatalf("cyborg-dbsync: %d: %s", code, &errs)
	}
	s.PythonAPI()
	c := &cloud{Stack: s, peer: stripping(t, s.URL("cyborg"))}
	c.python = peerstack.StartPython(t, s.Root, clientsScript,
		"OS_AUTH_URL="+s.URL("keystone")+"/v3", "OS_IDENTITY_API_VERSION=3", "OS_REGION_NAME=RegionOne",
		"OS_USERNAME=admin", "OS_PASSWORD="+peerstack.Password, "OS_USER_DOMAIN_NAME=Default",
		"OS_PROJECT_NAME=admin", "OS_PROJECT_DOMAIN_NAME=Default")
	return c
}

// stripping is a front end that takes /accelerator off the paths.
func stripping(t *testing.T, behind string) string {
	t.Helper()
	target, err := url.Parse(behind)
	if err != nil {
		t.Fatal(err)
	}
	transport := &http.Transport{}
	t.Cleanup(transport.CloseIdleConnections)
	front := httptest.NewServer(http.StripPrefix("/accelerator", &httputil.ReverseProxy{
		Transport: transport,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(target)
			r.Out.Host = r.In.Host // links show it
		},
	}))
	t.Cleanup(front.Close)
	return front.URL
}

// start runs conductor, agent and API until the test ends, with the fake device reported.
func (c *cloud) start(config string) {
	c.T.Helper()
	c.Run("conductor", conductorcmd.Daemon{}.Main, config)
	c.report(config)
	c.api(config)
}

// report runs the agent for one report.
func (c *cloud) report(config string) {
	c.T.Helper()
	stop := c.Run("agent", agentcmd.Daemon{Sysfs: c.T.TempDir()}.Main, config)
	c.Ready("agent")
	stop()
}

func (c *cloud) api(config string) {
	c.T.Helper()
	c.stopAPI = c.Run("api", apicmd.Main, config)
	c.Ready("api")
}

var (
	anyUUID   = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}`)
	anyTime   = regexp.MustCompile(`\d{4}-\d\d-\d\d([ T])\d\d:\d\d:\d\d(\.\d+)?`)
	anyHandle = regexp.MustCompile(`(\\?"device\\?": \\?")\d(\\?", \\?"function\\?": \\?")\d`)
	anyHost   = regexp.MustCompile(`127\.0\.0\.1:\d+`)
)

// nameless makes texts of two runs comparable: UUIDs become their order of appearance. Which of the free attach handles
// is taken is nobody's business either.
type nameless map[string]string

func (n nameless) text(text string) string {
	text = anyUUID.ReplaceAllStringFunc(text, func(id string) string {
		if n[id] == "" {
			n[id] = "uuid-" + strconv.Itoa(len(n)+1)
		}
		return n[id]
	})
	text = anyTime.ReplaceAllStringFunc(text, func(at string) string {
		if strings.Contains(at, ".") {
			return "time" + at[10:11] + "with microseconds"
		}
		return "time" + at[10:11]
	})
	return anyHost.ReplaceAllString(anyHandle.ReplaceAllString(text, "${1}d${2}f"), "host")
}
