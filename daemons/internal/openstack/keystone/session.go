package keystone

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/gophercloud/gophercloud/v2"
)

// defaultTimeout keeps an unresponsive server from blocking a request forever.
const defaultTimeout = 10 * time.Second

// renewalMargin is how long before expiry a token is replaced, as in keystoneauth.
const renewalMargin = 30 * time.Second

// Session maintains a Keystone login for one configuration section.
type Session struct {
	options     Options
	bare        *http.Client // does not add the token
	serviceHTTP *http.Client // like bare, with the TLS options of the service

	mu      sync.Mutex
	login   *login // nil: not logged in
	failure loginFailure
}

// loginFailure describes the failed logins since the last successful one.
type loginFailure struct {
	err     error // from the last attempt
	count   int
	retryAt time.Time
}

// New validates o and returns a session without contacting Keystone.
func New(o Options) (*Session, error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	if o.Timeout <= 0 {
		o.Timeout = defaultTimeout
	}
	t, err := o.newTransport()
	if err != nil {
		return nil, err
	}
	s := &Session{options: o, bare: &http.Client{Transport: cmp.Or[http.RoundTripper](o.Transport, t), Timeout: o.Timeout}}
	s.serviceHTTP = s.bare
	if o.serviceTLS != nil && o.Transport == nil {
		if s.serviceHTTP, err = o.serviceTLS.NewHTTPClient(); err != nil {
			return nil, err
		}
		s.serviceHTTP.Timeout = o.Timeout
	}
	return s, nil
}

// Service returns a client that logs in on demand. kind is gophercloud's service type; it selects the microversion
// header and the API version to discover.
func (s *Session) Service(kind string) *gophercloud.ServiceClient {
	t := &service{Session: s, api: apis[kind]}
	return &gophercloud.ServiceClient{
		ProviderClient: &gophercloud.ProviderClient{
			HTTPClient: http.Client{Transport: t, Timeout: s.options.Timeout, CheckRedirect: refuseRedirect}, RetryFunc: t.rewriteError,
		},
		Endpoint: placeholder, Type: kind,
	}
}

// ListRoles logs in and returns the roles of the session's token, including implied ones.
func (s *Session) ListRoles(ctx context.Context) ([]string, error) {
	l, err := s.ensureLogin(ctx)
	if err != nil {
		return nil, err
	}
	return slices.Clone(l.roles), nil
}

// ensureLogin returns a valid login, authenticating if necessary. Concurrent callers wait for it to finish. During
// the delay after a failed login, it returns the error of that login.
func (s *Session) ensureLogin(ctx context.Context) (*login, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.login; l != nil && (l.expires.IsZero() || time.Until(l.expires) > renewalMargin) {
		return l, nil
	}
	if time.Now().Before(s.failure.retryAt) {
		return nil, s.failure.err
	}
	l, err := s.logIn(ctx)
	if err != nil {
		s.failure = loginFailure{err, s.failure.count + 1, time.Now().Add(s.options.LoginBackoff.Delay(s.failure.count))}
		return nil, err
	}
	s.login, s.failure = l, loginFailure{}
	return l, nil
}

func (s *Session) invalidateLogin(l *login) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.login == l {
		s.login = nil
	}
}

// Close closes idle connections; requests after it open new ones.
func (s *Session) Close() {
	s.bare.CloseIdleConnections()
	s.serviceHTTP.CloseIdleConnections()
}
