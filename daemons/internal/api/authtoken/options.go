package authtoken

import (
	"log/slog"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/keystone"
)

// section holds the options.
const section = "keystone_authtoken"

// accelerator is the type of this service in Keystone's catalog.
const accelerator = "accelerator"

// Options say how tokens are checked.
type Options struct {
	// Keystone is the login of this service, and how it finds the identity service.
	Keystone keystone.Options
	// ServiceRoles are the roles of which a service token needs one.
	ServiceRoles []string
	// AnyServiceToken lets a request pass whose service token has no such role; it counts as one without that token.
	AnyServiceToken bool
	// ServiceType is the name of this service in the access rules of application credentials; "" is accelerator.
	ServiceType string
	// CacheTime is how long a valid token is trusted without asking Keystone again; with 0 or less it always is asked.
	CacheTime time.Duration
	// Retries is how often a question is repeated that found no connection: after 0.5 s, 1 s, 2 s, …
	Retries int
	// NoCatalog leaves the image service out of the callers' contexts.
	NoCatalog bool
	// Log takes what the operator has to know; nil discards.
	Log *slog.Logger
}

// OptionsOf reads [keystone_authtoken].
func OptionsOf(cfg *config.Config) Options {
	return Options{
		Keystone: keystone.OptionsOf(cfg, section), ServiceType: cfg.String(section, "service_type"),
		ServiceRoles:    cfg.List(section, "service_token_roles"),
		AnyServiceToken: !cfg.Bool(section, "service_token_roles_required"),
		CacheTime:       cfg.Seconds(section, "token_cache_time"), Retries: int(cfg.Int(section, "http_request_max_retries")),
		NoCatalog: !cfg.Bool(section, "include_service_catalog"),
	}
}

// Check reports everything in [keystone_authtoken] with which no token could ever be checked. It connects to nothing.
func Check(cfg *config.Config) error { return OptionsOf(cfg).Keystone.Check() }
