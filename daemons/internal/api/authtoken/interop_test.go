package authtoken_test

import (
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/go-cyborg/cyborg/daemons/internal/api"
	"github.com/go-cyborg/cyborg/daemons/internal/api/authtoken"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
)

//go:embed testdata/interop/callers.py
var callersScript string

// request is a test request sent to both implementations.
type request struct {
	method, path, user, service string
}

// TestInteropCallers checks that tokens from a real Keystone yield the same callers and rejections as in Cyborg 17. It
// also covers revocation and a service login with an application credential.
func TestInteropCallers(t *testing.T) {
	p := newPeer(t)
	p.createService("accelerator")
	p.createService("image")
	demo := p.create("project", map[string]any{"name": "demo", "domain_id": "default"})
	service := p.create("project", map[string]any{"name": "service", "domain_id": "default"})
	alice := p.createUser("alice", map[string]string{"projects/" + demo: "member", "domains/default": "reader"})
	cyborg := p.createUser("cyborg", map[string]string{"projects/" + service: "service"})
	p.createUser("nova", map[string]string{"projects/" + service: "service"})

	project := func(id string) any { return map[string]any{"project": map[string]any{"id": id}} }
	tokens := map[string]string{
		"project":  p.token(p.url, "alice", project(demo)),
		"domain":   p.token(p.url, "alice", map[string]any{"domain": inDefault}),
		"unscoped": p.token(p.url, "alice", "unscoped"),
		"admin":    p.admin,
		"system":   p.token(p.url, "admin", map[string]any{"system": map[string]any{"all": true}}),
		"nova":     p.token(p.url, "nova", project(service)),
		"none":     "gAAAAABnothing",
		"odd":      "é ü",
		"long":     strings.Repeat("x", 8000),
	}

	for name, rules := range map[string]any{
		"credential": nil,
		"rules":      []any{map[string]any{"service": "accelerator", "method": "GET", "path": "/v2/devices/*"}},
	} {
		tokens[name] = p.login(p.url, map[string]any{
			"methods": []string{"application_credential"},
			"application_credential": map[string]any{
				"id":     p.credential(tokens["project"], alice, name, rules),
				"secret": peerPassword,
			},
		}, nil)
	}

	p.configure("short", time.Second)
	brief := p.freeAddress()
	p.serve("short", brief)
	tokens["ended"], tokens["ended nova"] = p.token(brief, "alice", project(demo)), p.token(brief, "nova", project(service))
	time.Sleep(2 * time.Second) // until both tokens have expired

	section := "auth_type = password\nauth_url = " + p.url + "\nusername = cyborg\npassword = " + peerPassword + "\nuser_domain_name = Default\n" +
		"project_name = service\nproject_domain_name = Default\nservice_type = accelerator\n"
	alike, shown := 0, 0
	for _, options := range []string{"", "service_token_roles_required = false\n"} {
		same, all := p.compare(tokens, section+options)
		alike, shown = alike+same, shown+all
	}
	fmt.Fprintf(os.Stdout, "interop callers: %d of %d alike\n", alike, shown)
	p.revoke(tokens["project"], section)

	own := p.credential(p.token(p.url, "cyborg", project(service)), cyborg, "own", nil)
	a := p.open("auth_type = v3applicationcredential\nauth_url = " + p.url + "/v3\napplication_credential_id = " + own +
		"\napplication_credential_secret = " + peerPassword + "\n")
	caller, err := call(a, "GET", "/v2/devices", "X-Auth-Token", tokens["admin"], "X-Service-Token", tokens["nova"])
	if err != nil || !caller.Context.IsAdmin || !caller.Service {
		t.Errorf("asked with an application credential: %+v, %v", caller, err)
	}
}

// compare authenticates the same requests in Go and Python and compares the results.
func (p *peer) compare(tokens map[string]string, section string) (alike, shown int) {
	p.t.Helper()

	var requests []request
	for user := range tokens {
		for _, service := range []string{"", "nova", "project", "none", "ended nova"} {
			requests = append(requests, request{"GET", "/v2/devices/x", user, service})
		}
	}

	requests = append(requests, request{"GET", "/v2/devices", "rules", ""}, request{"DELETE", "/v2/devices/x", "rules", ""},
		request{"GET", "/v2/devices", "", "nova"})
	raw := make([]any, len(requests))
	for i, r := range requests {
		headers := map[string]string{}
		for name, token := range map[string]string{"X-Auth-Token": tokens[r.user], "X-Service-Token": tokens[r.service]} {
			if token != "" {
				headers[name] = token
			}
		}
		raw[i] = []any{r.method, r.path, headers}
	}

	input, err := json.Marshal(raw)
	if err != nil {
		p.t.Fatal(err)
	}

	file := p.write("cyborg.conf", "[DEFAULT]\ntransport_url = fake://\n[keystone_authtoken]\n"+section)
	var theirs []map[string]any
	out := p.run(input, "python3", "-W", "ignore", "-c", callersScript, file)
	if err := json.Unmarshal(out, &theirs); err != nil || len(theirs) != len(requests) {
		p.t.Fatalf("%d answers for %d requests: %v", len(theirs), len(requests), err)
	}

	a := p.open(section)
	for i, r := range requests {
		caller, err := call(a, r.method, r.path, "X-Auth-Token", tokens[r.user], "X-Service-Token", tokens[r.service])
		if err != nil && !errors.Is(err, api.ErrUnauthorized) {
			p.t.Errorf("Authenticate(%+v) = %v, want success or ErrUnauthorized", r, err)
		}

		var ours map[string]any
		if err == nil {
			ours = contextDict(p.t, caller)
		}

		want := theirs[i]
		if want != nil && r.user == "system" && r.service != "" {
			want["system_scope"] = "all" // keystonemiddleware overwrites this with the service token's scope
		}

		for key := range want {
			if _, there := ours[key]; ours != nil && !there {
				delete(want, key) // not part of the caller's identity
			}
		}

		if diff := cmp.Diff(want, ours); diff != "" {
			p.t.Errorf("%+v, %s: - Cyborg 17, + here\n%s", r, section[strings.Index(section, "service_type"):], diff)
			continue
		}

		alike++
	}

	return alike, len(requests)
}

func (p *peer) open(section string) *authtoken.Authenticator {
	p.t.Helper()

	a, err := authtoken.New(authtoken.OptionsOf(read(p.t, section)))
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(a.Close)

	return a
}

// contextDict converts a caller to the dictionary form of Cyborg's request context.
func contextDict(t *testing.T, caller api.Caller) map[string]any {
	t.Helper()

	c := caller.Context
	null := func(text string) any {
		if text == "" {
			return nil
		}
		return text
	}

	roles, catalog := append([]string{}, c.Roles...), append([]json.RawMessage{}, c.ServiceCatalog...)
	raw, err := json.Marshal(map[string]any{
		"user":             null(c.User),
		"user_id":          null(c.User),
		"user_name":        null(c.UserName),
		"user_domain":      null(c.UserDomain),
		"project":          null(c.ProjectID),
		"project_id":       null(c.ProjectID),
		"project_name":     null(c.ProjectName),
		"project_domain":   null(c.ProjectDomain),
		"domain":           null(c.Domain),
		"system_scope":     null(c.SystemScope),
		"auth_token":       c.AuthToken,
		"roles":            roles,
		"is_admin":         c.IsAdmin,
		"is_admin_project": c.IsAdminProject,
		"service_catalog":  catalog,
		"service":          caller.Service,
	})
	if err != nil {
		t.Fatal(err)
	}

	var out map[string]any
	if err := json.Unmarshal(raw, &out); err != nil {
		t.Fatal(err)
	}

	return out
}

// revoke revokes a token and checks that it works only until its cache entry expires.
func (p *peer) revoke(token, section string) {
	p.t.Helper()

	long, short := p.open(section), p.open(section+"token_cache_time = 1\n")

	valid := func(a *authtoken.Authenticator) bool {
		_, err := call(a, "GET", "/v2/devices", "X-Auth-Token", token)
		if err != nil && !errors.Is(err, api.ErrUnauthorized) {
			p.t.Error(err)
		}
		return err == nil
	}

	if !valid(long) || !valid(short) {
		p.t.Fatal("the token is refused before it is revoked")
	}

	p.call(p.admin, http.MethodDelete, p.url+"/v3/auth/tokens", nil, "X-Subject-Token", token)
	testutil.Eventually(p.t, peerWait, "the revoked token is refused", func() bool { return !valid(short) })
	if !valid(long) {
		p.t.Error("a cached token was validated again")
	}
}
