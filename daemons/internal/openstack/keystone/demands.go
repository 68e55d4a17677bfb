package keystone

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/internal/config"
)

// The plugins of keystoneauth that are known here.
const (
	authPassword              = "password"
	authV3Password            = "v3password"
	authApplicationCredential = "v3applicationcredential"
	authToken                 = "token"
	authV3Token               = "v3token"
	authNone                  = "none"
)

// Plugins are the values of auth_type that can be used.
func Plugins() []string {
	return []string{authPassword, authV3Password, authApplicationCredential, authToken, authV3Token, authNone}
}

// Check reports everything that no login could succeed with: what [Options.Demands] finds, and files that cannot be used.
func (o Options) Check() error { return errors.Join(o.Demands(), o.CheckFiles()) }

// CheckFiles reports certificates that cannot be used.
func (o Options) CheckFiles() error {
	_, err := o.transport()
	return err
}

// Demands reports every option without which, or with whose value, no login can succeed. It looks at the options
// alone. Without auth_type the others are judged as for the plugin that they look like.
func (o Options) Demands() error {
	var d demands
	plugin, known := o.AuthType, slices.Contains(Plugins(), o.AuthType)
	switch {
	case plugin == "":
		plugin, known = o.looksLike(), true
		d.add(o.at("auth_type", "not set: use one of %s", strings.Join(Plugins(), ", ")))
	case !known:
		d.add(o.at("auth_type", "%q is not supported: use one of %s", plugin, strings.Join(Plugins(), ", ")))
	}
	d.add(o.url("endpoint_override", o.EndpointOverride))
	if plugin == authNone && o.ServiceType == identityType {
		return o.at("auth_type", "%s is for services that ask for no token, and Keystone asks for one: use %s or %s", plugin, authPassword, authApplicationCredential)
	}
	if plugin == authNone {
		d.add(o.need(plugin, "endpoint_override", o.EndpointOverride))
		return errors.Join(d...)
	}
	d.add(o.url("auth_url", o.Auth.IdentityEndpoint))
	if known {
		d.add(o.need(plugin, "auth_url", o.Auth.IdentityEndpoint))
		d.add(o.identity(plugin))
	}
	if len(d) == 0 {
		d.add(o.request())
	}
	return errors.Join(d...)
}

// identity reports what is missing of who logs in, and for which project.
func (o Options) identity(plugin string) error {
	var d demands
	a := o.Auth
	switch plugin {
	case authPassword, authV3Password:
		d.add(o.need(plugin, "username", a.UserID+a.Username))
		d.add(o.need(plugin, "password", a.Password))
		d.add(o.userDomain())
	case authApplicationCredential:
		d.add(o.need(plugin, "application_credential_id", a.ApplicationCredentialID+a.ApplicationCredentialName))
		d.add(o.need(plugin, "application_credential_secret", a.ApplicationCredentialSecret))
		if a.ApplicationCredentialID == "" && a.ApplicationCredentialName != "" {
			d.add(o.need("application_credential_name", "username", a.UserID+a.Username))
			d.add(o.userDomain())
		}
		return errors.Join(d...) // it has its project
	case authToken, authV3Token:
		d.add(o.need(plugin, "token", a.TokenID))
	}
	if s := a.Scope; s != nil && s.ProjectName != "" && s.DomainID+s.DomainName == "" {
		d.add(o.at("project_domain_name", "required with project_name"))
	}
	return errors.Join(d...)
}

// demands are what a section fails.
type demands []error

func (d *demands) add(err error) {
	if err != nil {
		*d = append(*d, err)
	}
}

// looksLike is the plugin that the options were written for.
func (o Options) looksLike() string {
	switch {
	case o.Auth.ApplicationCredentialID+o.Auth.ApplicationCredentialName+o.Auth.ApplicationCredentialSecret != "":
		return authApplicationCredential
	case o.Auth.TokenID != "":
		return authToken
	}
	return authPassword
}

// need reports an option without a value; with is what asks for it.
func (o Options) need(with, option, value string) error {
	if value != "" {
		return nil
	}
	if slices.Contains(Plugins(), with) {
		with = "auth_type " + with
	}
	return o.at(option, "required with %s", with)
}

func (o Options) userDomain() error {
	if o.Auth.Username == "" || o.Auth.DomainID+o.Auth.DomainName != "" {
		return nil
	}
	return o.at("user_domain_name", "required with username")
}

// url wants an absolute URL where there is one. The value, which may hold a password, does not show.
func (o Options) url(option, value string) error {
	if value == "" {
		return nil
	}
	u, err := url.Parse(strings.NewReplacer(projectID, "", userID, "").Replace(value))
	switch {
	case err != nil, u.Scheme != "http" && u.Scheme != "https":
		return o.at(option, "not a URL with a scheme: write http://HOST… or https://HOST…")
	case u.Host == "":
		return o.at(option, "the URL names no host")
	}
	return nil
}

// request asks the client to write its login, which it refuses for options that contradict each other.
func (o Options) request() error {
	auth := o.Auth
	scope, err := auth.ToTokenV3ScopeMap()
	if err == nil {
		_, err = auth.ToTokenV3CreateMap(scope)
	}
	if err != nil {
		return o.at("auth_type", "no log-in can be made of these options: %v", err)
	}
	return nil
}

// at says what is wrong with an option, and where it stands or would.
func (o Options) at(option, format string, args ...any) error {
	section, from := cmp.Or(o.credentials, o.Section), ""
	switch {
	case option == "endpoint_override":
		section = cmp.Or(o.override, o.Section)
	case section != o.Section:
		from = fmt.Sprintf(" (auth_section of [%s])", o.Section)
	}
	place := ""
	if o.place != nil {
		place = o.place(section, option)
	}
	return fmt.Errorf("%s[%s] %s%s: %s", place, section, option, from, fmt.Sprintf(format, args...))
}

// placeIn gives the places of options for messages; one that is not set belongs to where its section stands.
func placeIn(cfg *config.Config) func(section, option string) string {
	return func(section, option string) string {
		at := cfg.Origin(section, option)
		if at.Place == config.FromDefault {
			at, _ = cfg.Section(section)
		}
		if at.Place == config.FromDefault {
			return ""
		}
		return at.String() + ": "
	}
}
