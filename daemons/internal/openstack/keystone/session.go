package keystone

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/gophercloud/gophercloud/v2"
)

// defaultTimeout is there because a server that takes a request and never answers would otherwise be waited for without
// end.
const defaultTimeout = 10 * time.Second

// early is how long before its end a token is replaced, as keystoneauth does.
const early = 30 * time.Second

// Session is a login with the options of one section.
type Session struct {
	options Options
	bare    *http.Client // without the token

	mu    sync.Mutex
	login *login // nil: not logged in
}

// New makes a session. It sends nothing.
func New(o Options) (*Session, error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	if o.Timeout <= 0 {
		o.Timeout = defaultTimeout
	}
	t, err := o.transport()
	if err != nil {
		return nil, err
	}
	return &Session{options: o, bare: &http.Client{Transport: t, Timeout: o.Timeout}}, nil
}

// Service makes a client of the session's service; kind is gophercloud's name of it, which decides the header of a
// microversion and the version of the API that is looked for. Its requests log in where needed.
func (s *Session) Service(kind string) *gophercloud.ServiceClient {
	t := &service{Session: s, api: apis[kind]}
	return &gophercloud.ServiceClient{
		ProviderClient: &gophercloud.ProviderClient{
			HTTPClient: http.Client{Transport: t, Timeout: s.options.Timeout, CheckRedirect: stay}, RetryFunc: t.explain,
		},
		Endpoint: placeholder, Type: kind,
	}
}

// current is the login to use now. Callers that come while one logs in wait for it.
func (s *Session) current(ctx context.Context) (*login, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.login; l != nil && (l.expires.IsZero() || time.Until(l.expires) > early) {
		return l, nil
	}
	l, err := s.logIn(ctx)
	if err == nil {
		s.login = l
	}
	return l, err
}

func (s *Session) drop(l *login) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.login == l {
		s.login = nil
	}
}

// Close closes idle connections; requests after it open new ones.
func (s *Session) Close() { s.bare.CloseIdleConnections() }
