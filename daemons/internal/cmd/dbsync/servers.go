package dbsync

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/keystone"
)

// computeVersion is the compute API microversion that Cyborg uses.
const computeVersion = "2.82"

// NovaServers returns a [Servers] that queries Nova through client.
func NovaServers(client *gophercloud.ServiceClient) Servers {
	own := *client
	own.Type, own.Microversion = "compute", computeVersion
	return &novaServers{&own}
}

type novaServers struct{ client *gophercloud.ServiceClient }

// ProjectOf implements [Servers].
func (n *novaServers) ProjectOf(ctx context.Context, instance string) (string, error) {
	var body struct {
		Server struct {
			TenantID string `json:"tenant_id"`
		} `json:"server"`
	}
	_, err := n.client.Get(ctx, n.client.ServiceURL("servers", url.PathEscape(instance)), &body, nil)
	switch {
	case gophercloud.ResponseCodeIs(err, http.StatusNotFound):
		return "", ErrNoServer
	case err != nil:
		return "", fmt.Errorf("nova: server %s: %w", instance, err)
	case body.Server.TenantID == "":
		return "", fmt.Errorf("nova: server %s: the response has no tenant_id", instance)
	}
	return body.Server.TenantID, nil
}

// Nova is a [NovaFunc] that uses the credentials in [nova].
func Nova(_ context.Context, c *config.Config) (Servers, error) {
	session, err := keystone.New(keystone.OptionsOf(c, "nova"))
	if err != nil {
		return nil, err
	}
	return NovaServers(session.Service("compute")), nil
}
