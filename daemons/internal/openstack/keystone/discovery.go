package keystone

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// api is what is wanted of a service.
type api struct {
	major int // version; 0: the endpoint is used as it is
	// otherwise is put behind an endpoint without a version where no version document is to be had.
	otherwise string
}

// identityType is the type of Keystone in its own catalog.
const identityType = "identity"

// apis are the versions that the clients of the daemons speak. Placement has one only, at its root.
var apis = map[string]api{"compute": {major: 2}, identityType: {major: 3, otherwise: "v3"}, "image": {major: 2, otherwise: "v2"}}

// address is where the requests of a login go. An endpoint with the wanted version is used as it is. Of another one the
// service is asked for its versions, by the rules of keystoneauth (discover.py): in the catalog a wrong version is cut off,
// and a service without a version document is used as it is.
func (s *service) address(ctx context.Context, l *login) (*url.URL, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.of == l {
		return s.base, nil
	}
	places, project := s.places(l)
	if len(places) == 0 {
		s.of, s.base = l, l.endpoint
		return s.base, nil
	}
	passing := false
	for _, at := range places {
		versions, err := s.versions(ctx, at, l.token)
		switch {
		case errors.Is(err, errNoDocument), errors.Is(err, errUnwell):
			passing = passing || errors.Is(err, errUnwell)
			continue
		case err != nil:
			return nil, fmt.Errorf("ask %s for its versions: %w", at.Redacted(), err)
		}
		found, ok := s.api.choose(at, versions)
		if !ok && s.options.EndpointOverride != "" {
			break
		}
		if !ok {
			return nil, fmt.Errorf("%s offers no version %d of its API", at.Redacted(), s.api.major)
		}
		if project != "" {
			found = found.JoinPath(project)
		}
		s.of, s.base = l, found
		return found, nil
	}
	base := l.endpoint
	if _, versioned := versionOf(lastOf(places[0])); !versioned && s.api.otherwise != "" {
		base = base.JoinPath(s.api.otherwise)
	}
	s.base = base
	if !passing { // else the next request asks again
		s.of = l
	}
	return base, nil
}

// places are the addresses where a version document may be; none when there is nothing to find out. project is what the
// endpoint has behind its version.
func (s *service) places(l *login) (_ []*url.URL, project string) {
	if s.api.major == 0 {
		return nil, ""
	}
	at := *l.endpoint
	at.Path, at.RawPath = strings.TrimRight(at.Path, "/"), ""
	if last := lastOf(&at); last != "" {
		_, behind := versionOf(lastOf(parentOf(&at)))
		if last == l.project || l.project == "" && behind {
			project, at = last, *parentOf(&at)
		}
	}
	version, versioned := versionOf(lastOf(&at))
	switch {
	case versioned && (version[0] == s.api.major || s.options.EndpointOverride != ""):
		return nil, ""
	case versioned:
		return []*url.URL{parentOf(&at).JoinPath("/"), l.endpoint}, project
	case project != "":
		return []*url.URL{at.JoinPath("/"), l.endpoint}, project
	}
	return []*url.URL{l.endpoint}, ""
}

func lastOf(u *url.URL) string { return u.Path[strings.LastIndexByte(u.Path, '/')+1:] }

func parentOf(u *url.URL) *url.URL {
	up := *u
	up.Path, up.RawPath = u.Path[:max(0, strings.LastIndexByte(u.Path, '/'))], ""
	return &up
}

// versionOf reads v2, v2.1 or 2.1.
func versionOf(text string) ([2]int, bool) {
	major, minor, _ := strings.Cut(strings.TrimLeft(text, "v"), ".")
	a, err := strconv.Atoi(major)
	b, minorErr := strconv.Atoi(cmp.Or(minor, "0"))
	return [2]int{a, b}, err == nil && minorErr == nil
}

// version is one entry of a version document.
type version struct {
	ID     string `json:"id"`
	Status string `json:"status"`
	Links  []struct {
		Rel  string `json:"rel"`
		Href string `json:"href"`
	} `json:"links"`
}

// Why an address that answers does not tell its versions: it has none to tell, or not now.
var (
	errNoDocument = errors.New("no version document")
	errUnwell     = errors.New("server error")
)

// maxDocument is the longest version document that is read, in bytes.
const maxDocument = 1 << 20

// versions reads a version document. The token is sent only where it is asked for.
func (s *service) versions(ctx context.Context, at *url.URL, token string) ([]version, error) {
	resp, err := s.look(ctx, at, "")
	if err == nil && resp.StatusCode == http.StatusUnauthorized && token != "" {
		_ = resp.Body.Close() // the answer is not used
		resp, err = s.look(ctx, at, token)
	}
	if sent, ok := errors.AsType[*url.Error](err); ok {
		return nil, sent.Err
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode >= http.StatusInternalServerError {
		return nil, errUnwell
	}
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxDocument))
	if err != nil {
		return nil, err
	}
	if resp.StatusCode >= http.StatusBadRequest {
		return nil, errNoDocument
	}
	return document(text)
}

func (s *service) look(ctx context.Context, at *url.URL, token string) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, at.String(), http.NoBody)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Accept", "application/json")
	client := *s.bare
	if token != "" {
		r.Header.Set("X-Auth-Token", token)
		client.CheckRedirect = stay // the token is for this service
	}
	return client.Do(r)
}

// document reads the three shapes of a version document: {"versions": […]}, {"versions": {"values": […]}} and, below a
// version, {"version": {…}}.
func document(text []byte) ([]version, error) {
	var body struct {
		Versions json.RawMessage `json:"versions"`
		Version  *version        `json:"version"`
	}
	if json.Unmarshal(text, &body) != nil {
		return nil, errNoDocument
	}
	var nested struct {
		Values []version `json:"values"`
	}
	var list []version
	switch {
	case json.Unmarshal(body.Versions, &nested) == nil && nested.Values != nil:
		return nested.Values, nil
	case json.Unmarshal(body.Versions, &list) == nil && list != nil:
		return list, nil
	case body.Version != nil:
		return []version{*body.Version}, nil
	}
	return nil, errNoDocument
}

// choose finds the newest version with the wanted major that is neither experimental nor of an unknown status.
func (a api) choose(at *url.URL, versions []version) (found *url.URL, ok bool) {
	newest := [2]int{-1}
	for _, v := range versions {
		number, readable := versionOf(v.ID)
		if !readable || number[0] != a.major || !slices.Contains([]string{"current", "stable", "supported", "deprecated"}, strings.ToLower(v.Status)) {
			continue
		}
		for _, link := range v.Links {
			if !strings.EqualFold(link.Rel, "self") || slices.Compare(number[:], newest[:]) <= 0 {
				continue
			}
			if u, err := combined(at, link.Href); err == nil {
				found, newest = u, number
			}
		}
	}
	return found, found != nil
}

// combined is the address of a version's link. Scheme and host of such links are often those behind a proxy: they stay what
// they were asked at, and of a link to another host only the version counts.
func combined(at *url.URL, href string) (*url.URL, error) {
	link, err := at.JoinPath("/").Parse(href)
	if err != nil {
		return nil, err
	}
	if link.Host != at.Host {
		version, path := lastOf(&url.URL{Path: strings.TrimRight(href, "/")}), strings.TrimRight(at.Path, "/")
		if !strings.HasSuffix(path, version) {
			path += "/" + version
		}
		link.Path, link.RawPath = path, ""
	}
	link.Scheme, link.Host, link.User = at.Scheme, at.Host, at.User
	return link, nil
}
