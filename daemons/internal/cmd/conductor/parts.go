package conductor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/go-cyborg/cyborg/daemons/internal/conductor"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/deployment"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/glance"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/keystone"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/nova"
	"github.com/go-cyborg/cyborg/reconcile/placement"
	"github.com/go-cyborg/cyborg/reconcile/placement/memory"
)

// newPlacement makes the client of the Placement that the configuration names, or in a trial of one in the process.
func newPlacement(cfg *config.Config, c placement.Config) (*placement.Client, error) {
	if !deployment.Conductor(cfg).Trial {
		o := keystone.OptionsOf(cfg, "placement")
		session, err := keystone.New(o)
		if err != nil {
			return nil, err
		}
		c.Timeout = o.Timeout
		return placement.New(session.Service("placement"), c), nil
	}
	service := memory.New(nil)
	host := cfg.String("agent", "resource_provider_name")
	if _, err := service.Placement.CreateProvider("", host, ""); err != nil {
		return nil, fmt.Errorf("host %s in Placement: %w", host, err)
	}
	return placement.NewNoAuth("in-process:", memory.Client(service), c), nil
}

// newNotifier makes the client of Nova. In a trial what Nova would be told is logged; a deployment without [nova] gets
// an error for every event.
func newNotifier(cfg *config.Config, log *slog.Logger) (conductor.Notifier, error) {
	verdict := deployment.Conductor(cfg)
	switch {
	case verdict.Trial:
		return &nova.Recorder{Log: log}, nil
	case verdict.Lacks(deployment.Nova):
		return noNotifier{}, nil
	}
	session, err := keystone.New(keystone.OptionsOf(cfg, "nova"))
	if err != nil {
		return nil, err
	}
	return nova.New(session.Service("compute")), nil
}

// newImages makes the client of the image service, with the credentials of [placement]; without them there is none.
func newImages(cfg *config.Config) (conductor.Images, error) {
	if deployment.Conductor(cfg).Trial {
		return nil, nil
	}
	o := imageOptions(cfg)
	if o.AuthType == "none" && o.EndpointOverride == "" {
		return nil, nil
	}
	session, err := keystone.New(o)
	if err != nil {
		return nil, err
	}
	return glance.New(session.Service("image")), nil
}

func imageOptions(cfg *config.Config) keystone.Options {
	return keystone.OptionsOf(cfg, "placement").For("image", "glance", cfg.String("glance", "endpoint_override"))
}

// checkClients finds what keeps the clients of other services from being made although their credentials are complete.
func checkClients(cfg *config.Config) error {
	verdict := deployment.Conductor(cfg)
	if verdict.Trial {
		return nil
	}
	problems := []error{keystone.OptionsOf(cfg, "placement").CheckFiles(), keystone.OptionsOf(cfg, "nova").CheckFiles()}
	if verdict.Missing == nil && problems[0] == nil {
		_, err := newImages(cfg)
		problems = append(problems, err)
	}
	return errors.Join(problems...)
}

// errNoNova is the end of every event of a deployment without [nova]. As with a Nova that is away the caller of a bind
// gets it, and the events are kept for as long as somebody may wait for them.
var errNoNova = errors.New("nova was not told: [nova] is missing in the conductor's configuration")

type noNotifier struct{}

// Notify implements [conductor.Notifier].
func (noNotifier) Notify(context.Context, []nova.Event) error { return errNoNova }
