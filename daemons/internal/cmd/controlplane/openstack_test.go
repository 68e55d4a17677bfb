package controlplane

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/nova"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
)

type slowTransport struct{}

func (slowTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	time.Sleep(15 * time.Second)
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody, Request: r}, r.Context().Err()
}

// The default Placement timeout is 10 seconds.
func TestPlacementTimeoutCanExceedDefault(t *testing.T) {
	t.Parallel()

	cfg, err := config.FromText(config.Facts{Hostname: "h"}, "[placement]\nauth_type = none\nendpoint_override = http://placement.invalid\ntimeout = 20\n")
	testutil.Must(t, err)
	synctest.Test(t, func(t *testing.T) {
		cloud, err := Connect(cfg, ConnectOptions{Transport: slowTransport{}})
		testutil.Must(t, err)
		testutil.Must(t, cloud.Placement.Ping(t.Context()))
	})
}

// The embedded Placement has no network address, so its errors must not mention one.
func TestEmbeddedPlacementErrorSaysInProcess(t *testing.T) {
	t.Parallel()

	cloud, _, err := Embed([]string{"h"}, ConnectOptions{})
	testutil.Must(t, err)

	testutil.Must(t, cloud.Placement.Ping(t.Context()))
	testutil.Must(t, cloud.notifier().Notify(t.Context(), nil))
	err = cloud.Placement.ReplaceTraits(t.Context(), "absent", "CUSTOM_")
	if err == nil || !strings.HasPrefix(err.Error(), "placement answered 404 to GET in-process:/resource_providers/absent/traits") {
		t.Errorf("an absent provider gives %v", err)
	}
}

// Production mode must not treat the events as sent.
func TestEventsWithoutNovaFailTemporarily(t *testing.T) {
	t.Parallel()

	cfg, err := config.FromText(config.Facts{Hostname: "h"}, "[placement]\nauth_type = none\nendpoint_override = http://placement.invalid\n")
	testutil.Must(t, err)

	cloud, err := Connect(cfg, ConnectOptions{})
	testutil.Must(t, err)
	if err := cloud.notifier().Notify(t.Context(), nil); !errors.Is(err, errNoNova) || nova.Refused(err) {
		t.Errorf("Notify() = %v, want an error that does not count as a rejection", err)
	}
}
