package keystone

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"
	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/tokens"
)

// login is what one login gave.
type login struct {
	token    string
	expires  time.Time // zero: never
	project  string    // its id; "" when the token has none
	endpoint *url.URL  // as the catalog or the option has it
}

// granted is Keystone's answer to a login, or to the question what a token is good for.
type granted interface {
	ExtractToken() (*tokens.Token, error)
	ExtractServiceCatalog() (*tokens.ServiceCatalog, error)
	ExtractProject() (*tokens.Project, error)
	ExtractUser() (*tokens.User, error)
}

func (s *Session) logIn(ctx context.Context) (*login, error) {
	if s.options.AuthType == authNone {
		u, err := url.Parse(s.options.EndpointOverride)
		return &login{endpoint: u}, err
	}
	provider, err := openstack.NewClient(s.options.Auth.IdentityEndpoint)
	if err != nil {
		return nil, err
	}
	provider.HTTPClient = *s.bare
	identity, err := openstack.NewIdentityV3(provider, gophercloud.EndpointOpts{})
	if err != nil {
		return nil, err
	}
	answer, err := s.options.grant(ctx, identity)
	if err != nil {
		return nil, refusal(err)
	}
	return s.options.login(answer)
}

// grant asks for a token. One that is given for another without a scope is good for the user's default project, if there is
// one; else the token of the options is used as it is, with the scope that it was made for.
func (o Options) grant(ctx context.Context, identity *gophercloud.ServiceClient) (granted, error) {
	auth := o.Auth // the client writes into its own
	made := tokens.Create(ctx, identity, &auth)
	if o.Auth.TokenID == "" || o.Auth.Scope != nil {
		return made, made.Err
	}
	if made.Err == nil {
		catalog, err := made.ExtractServiceCatalog()
		if err == nil && len(catalog.Entries) > 0 {
			return made, nil
		}
	}
	identity.SetToken(o.Auth.TokenID)
	own := tokens.Get(ctx, identity, o.Auth.TokenID)
	if own.Err != nil && made.Err != nil {
		return nil, made.Err
	}
	if own.Err != nil {
		return made, nil
	}
	own.Header.Set("X-Subject-Token", o.Auth.TokenID) // some proxies drop it
	return own, nil
}

func (o Options) login(answer granted) (*login, error) {
	token, err := answer.ExtractToken()
	if err != nil {
		return nil, err
	}
	if token.ID == "" {
		return nil, fmt.Errorf("keystone at %s answered without a token", redacted(o.Auth.IdentityEndpoint))
	}
	catalog, err := answer.ExtractServiceCatalog()
	if err != nil {
		return nil, err
	}
	l := &login{token: token.ID, expires: token.ExpiresAt}
	if p, err := answer.ExtractProject(); err == nil && p != nil {
		l.project = p.ID
	}
	user := ""
	if u, err := answer.ExtractUser(); err == nil && u != nil {
		user = u.ID
	}
	l.endpoint, err = o.endpoint(catalog, l.project, user)
	return l, err
}

// The ids that an endpoint_override may ask for.
const (
	projectID = "%(project_id)s"
	userID    = "%(user_id)s"
)

// endpoint finds the service in a catalog.
func (o Options) endpoint(catalog *tokens.ServiceCatalog, project, user string) (*url.URL, error) {
	if o.EndpointOverride != "" {
		return url.Parse(strings.NewReplacer(projectID, project, userID, user).Replace(o.EndpointOverride))
	}
	for _, want := range o.Interfaces {
		want = strings.TrimSuffix(want, "URL")
		for _, entry := range catalog.Entries {
			if entry.Type != o.ServiceType || o.ServiceName != "" && entry.Name != "" && entry.Name != o.ServiceName {
				continue
			}
			for _, e := range entry.Endpoints {
				if e.URL != "" && e.Interface == want && (o.Region == "" || e.Region == o.Region || e.RegionID == o.Region) {
					return url.Parse(e.URL)
				}
			}
		}
	}
	return nil, fmt.Errorf("the catalog of keystone at %s has no endpoint of service type %s, interfaces %s, region %q",
		redacted(o.Auth.IdentityEndpoint), o.ServiceType, strings.Join(o.Interfaces, ", "), o.Region)
}

// refusal says in few words why there is no token. The type of an answer is not kept: clients would take it for one of
// their service.
func refusal(err error) error {
	if sent, ok := errors.AsType[*url.Error](err); ok {
		return fmt.Errorf("no answer from keystone at %s: %w", sent.URL, sent.Err)
	}
	answered, ok := errors.AsType[gophercloud.ErrUnexpectedResponseCode](err)
	if !ok {
		return fmt.Errorf("keystone: %w", err)
	}
	var body struct {
		Error struct {
			Message string `json:"message"`
		} `json:"error"`
	}
	said := ""
	if json.Unmarshal(answered.Body, &body) == nil && body.Error.Message != "" {
		said = ": " + body.Error.Message
	}
	return fmt.Errorf("keystone answered %d to %s %s%s", answered.Actual, answered.Method, answered.URL, said)
}

// redacted is a URL of the configuration as it may be shown.
func redacted(text string) string {
	u, err := url.Parse(text)
	if err != nil {
		return "its auth_url"
	}
	return u.Redacted()
}
