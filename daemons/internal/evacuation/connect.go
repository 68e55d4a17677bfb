package evacuation

import (
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/deployment"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/keystone"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/nova"
	"github.com/go-cyborg/cyborg/reconcile/placement"
)

// NewCloud combines a Placement client with the Nova of the configuration. It sends no request. If [nova] is invalid,
// it returns the error together with a Cloud that has no Nova.
func NewCloud(cfg *config.Config, place *placement.Client) (Cloud, error) {
	verdict := deployment.Conductor(cfg)
	cloud := Cloud{Placement: place, Standalone: verdict.Trial}
	if cloud.Standalone || !cfg.Sets("nova") {
		return cloud, nil
	}
	session, err := keystone.New(keystone.OptionsOf(cfg, "nova"))
	if err == nil {
		cloud.Nova = nova.New(session.Service("compute"))
	}
	return cloud, err
}
