package keystone

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"github.com/gophercloud/gophercloud/v2"
)

// placeholder stands for the endpoint in the requests of a service client until the catalog is known. No error shows it.
const placeholder = "http://endpoint.invalid/"

// maxRedirects is how often a request is sent to another place, as net/http has it.
const maxRedirects = 10

// service is the transport of a service client: it puts token and endpoint into a request and, when the service refuses the
// token, logs in again and repeats it once.
type service struct {
	*Session
	api api

	mu   sync.Mutex
	of   *login // whose endpoint base was found for
	base *url.URL
}

// RoundTrip implements [http.RoundTripper].
func (s *service) RoundTrip(r *http.Request) (*http.Response, error) {
	for again := false; ; again = true {
		l, err := s.current(r.Context())
		if err != nil {
			return nil, fmt.Errorf("log in with [%s]: %w", s.options.Section, err)
		}
		base, err := s.address(r.Context(), l)
		if err != nil {
			return nil, err
		}
		resp, err := s.send(r, base, l.token, again)
		if err != nil {
			return nil, fmt.Errorf("no answer from %s: %w", base.Redacted(), err)
		}
		if resp.StatusCode != http.StatusUnauthorized || again || l.token == "" || r.Body != nil && r.GetBody == nil {
			return resp, nil
		}
		_ = resp.Body.Close() // the answer is not used
		s.drop(l)
	}
}

// send sends a request below base, and where that says that it belongs elsewhere on the same host, there: with its method
// and body, as keystoneauth does.
func (s *service) send(r *http.Request, base *url.URL, token string, again bool) (*http.Response, error) {
	target, err := url.Parse(strings.TrimSuffix(base.String(), "/") + "/" + strings.TrimPrefix(r.URL.EscapedPath(), "/"))
	if err != nil {
		return nil, err
	}
	target.RawQuery = r.URL.RawQuery
	for n := 0; ; n++ {
		out := r.Clone(r.Context())
		if (again || n > 0) && r.GetBody != nil {
			if out.Body, err = r.GetBody(); err != nil {
				return nil, err
			}
		}
		out.URL, out.Host = target, ""
		if token != "" {
			out.Header.Set("X-Auth-Token", token)
		}
		resp, err := s.bare.Transport.RoundTrip(out)
		if err != nil || n == maxRedirects || r.Body != nil && r.GetBody == nil {
			return resp, err
		}
		there, err := resp.Location()
		if resp.StatusCode <= http.StatusMultipleChoices || resp.StatusCode >= http.StatusBadRequest || err != nil || !trusted(target, there) {
			return resp, nil
		}
		_ = resp.Body.Close() // the answer is not used
		target = there
	}
}

// trusted reports whether a token may go where a service sends its caller.
func trusted(from, to *url.URL) bool {
	return from.Hostname() == to.Hostname() && (from.Scheme != "https" || to.Scheme == "https")
}

// stay keeps net/http from following what send did not.
func stay(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// explain puts the true address into the errors of a service client. It is a [gophercloud.RetryFunc] that never repeats.
func (s *service) explain(_ context.Context, _, _ string, _ *gophercloud.RequestOpts, err error, _ uint) error {
	if sent, ok := errors.AsType[*url.Error](err); ok {
		return sent.Err // what RoundTrip said
	}
	s.mu.Lock()
	base := s.base
	s.mu.Unlock()
	if base == nil {
		return err
	}
	if answered, ok := errors.AsType[gophercloud.ErrUnexpectedResponseCode](err); ok {
		answered.URL = strings.TrimSuffix(base.Redacted(), "/") + "/" + strings.TrimPrefix(answered.URL, placeholder)
		return answered
	}
	return fmt.Errorf("the answer of %s cannot be read: %w", base.Redacted(), err)
}
