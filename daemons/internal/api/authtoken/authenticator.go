package authtoken

import (
	"cmp"
	"log/slog"
	"net/http"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/internal/api"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/keystone"
)

// Authenticator checks the tokens of requests. It is an [api.Authenticator].
type Authenticator struct {
	options Options
	session *keystone.Session
	tokens  *tokens
}

// New makes an Authenticator. It sends nothing: a Keystone that is down stops no start. The error is that of [Check].
func New(o Options) (*Authenticator, error) {
	session, err := keystone.New(o.Keystone)
	if err != nil {
		return nil, err
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	o.ServiceType = cmp.Or(o.ServiceType, accelerator)
	if o.AnyServiceToken {
		o.Log.Warn("[" + section + "] service_token_roles_required is false: " +
			"any valid token passes for a service token; set it to true")
	}
	k := &questions{client: session.Service("identity"), options: o}
	return &Authenticator{options: o, session: session, tokens: newTokens(k.ask, o.CacheTime)}, nil
}

// Close closes idle connections.
func (a *Authenticator) Close() { a.session.Close() }

// Authenticate says who makes a request. The error is [api.ErrUnauthorized] when a token is missing or refused, and
// another one when Keystone cannot be asked.
func (a *Authenticator) Authenticate(r *http.Request) (api.Caller, error) {
	byService := false
	if token := header(r, "X-Service-Token"); token != "" {
		service, err := a.tokens.holder(r.Context(), token, false)
		if err != nil {
			return api.Caller{}, err
		}
		byService = slices.ContainsFunc(a.options.ServiceRoles, func(role string) bool {
			return slices.Contains(service.context.Roles, role)
		})
		if !byService && !a.options.AnyServiceToken {
			a.options.Log.WarnContext(r.Context(), "a service token has none of the roles in ["+section+"] "+
				"service_token_roles: give one to the user of the service that calls",
				"user", service.context.User, "roles", a.options.ServiceRoles)
			return api.Caller{}, api.ErrUnauthorized
		}
	}
	token := header(r, "X-Auth-Token", "X-Storage-Token")
	if token == "" {
		return api.Caller{}, api.ErrUnauthorized
	}
	// What a service does for a user may take longer than the user's token lives.
	user, err := a.tokens.holder(r.Context(), token, byService)
	if err != nil {
		return api.Caller{}, err
	}
	if !byService && !user.allows(r.Method, r.URL.Path) {
		return api.Caller{}, api.ErrUnauthorized
	}
	caller := api.Caller{Context: user.context, Service: byService}
	caller.Context.AuthToken = token
	return caller, nil
}

// header is the value of the first header that the request has. One that was sent twice is no token.
func header(r *http.Request, names ...string) string {
	for _, name := range names {
		if values := r.Header.Values(name); len(values) > 0 {
			return strings.TrimSpace(strings.Join(values, ","))
		}
	}
	return ""
}
