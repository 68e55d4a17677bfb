package keystone

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/go-cyborg/cyborg/internal/backoff"
)

// flakyKeystone accepts only the sixth login. It records the time of each attempt.
type flakyKeystone struct {
	start    time.Time
	attempts []time.Duration
}

func (k *flakyKeystone) RoundTrip(*http.Request) (*http.Response, error) {
	k.attempts = append(k.attempts, time.Since(k.start))
	w := httptest.NewRecorder()
	w.Header().Set("X-Subject-Token", "token")
	if len(k.attempts) == 6 {
		w.WriteHeader(http.StatusCreated)
	} else {
		w.WriteHeader(http.StatusUnauthorized)
	}
	w.WriteString(`{"token": {}}`)
	return w.Result(), nil
}

func TestFailedLoginsBackOffUntilOneSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &flakyKeystone{start: time.Now()}
		s := &Session{bare: &http.Client{Transport: k}, options: Options{
			Auth:             gophercloud.AuthOptions{IdentityEndpoint: "http://keystone.invalid/v3", UserID: "u", Password: "p"},
			EndpointOverride: "http://service.invalid", LoginBackoff: backoff.Policy{Initial: time.Second, Max: 4 * time.Second},
		}}
		for range 20 {
			if l, err := s.ensureLogin(t.Context()); err == nil {
				s.invalidateLogin(l)
			}
			time.Sleep(time.Second)
		}
		if got, want := fmt.Sprint(k.attempts), "[0s 1s 3s 7s 11s 15s 16s 17s 19s]"; got != want {
			t.Errorf("logins at %s, want %s", got, want)
		}
	})
}
