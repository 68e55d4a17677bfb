package keystone

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/go-cyborg/cyborg/daemons/internal/config"
)

// Options are the keystoneauth options of one section.
type Options struct {
	Section string // for messages
	// AuthType is the plugin: password, v3password, v3applicationcredential, token, v3token or none.
	AuthType string
	Auth     gophercloud.AuthOptions
	// EndpointOverride is used instead of the catalog; required with none.
	EndpointOverride string
	ServiceType      string
	ServiceName      string // "" is any
	Region           string // "" is any
	Interfaces       []string
	Insecure         bool
	CAFile           string
	CertFile         string
	KeyFile          string
	// Timeout bounds a request with the log-in that it may need; 0 is 10 s.
	Timeout time.Duration

	credentials string                              // the section of auth_type and Auth; "" is Section
	override    string                              // the section of EndpointOverride; "" is Section
	place       func(section, option string) string // where an option stands, for messages; nil: nobody knows
}

// authTokenSection is that of keystonemiddleware, which has some names of its own.
const authTokenSection = "keystone_authtoken"

// OptionsOf reads a section; auth_section names another one for the credentials. The service of [keystone_authtoken] is
// Keystone itself.
func OptionsOf(cfg *config.Config, section string) Options {
	auth := section
	if other := cfg.String(section, "auth_section"); other != "" {
		auth = other
	}
	o := Options{
		Section: section, AuthType: cfg.String(auth, "auth_type"), Auth: authOptions(cfg, auth),
		Region: cfg.String(section, "region_name"), Insecure: cfg.Bool(section, "insecure"),
		CAFile: cfg.String(section, "cafile"), CertFile: cfg.String(section, "certfile"), KeyFile: cfg.String(section, "keyfile"),
		credentials: auth, place: placeIn(cfg),
	}
	if section == authTokenSection {
		o.ServiceType, o.Interfaces = identityType, []string{cmp.Or(cfg.String(section, "interface"), "internal")}
		o.Timeout = cfg.Seconds(section, "http_connect_timeout")
		return o
	}
	o.EndpointOverride, o.ServiceType = cfg.String(section, "endpoint_override"), cfg.String(section, "service_type")
	o.ServiceName, o.Interfaces = cfg.String(section, "service_name"), cfg.List(section, "valid_interfaces")
	o.Timeout = cfg.Seconds(section, "timeout")
	if o.AuthType == authNone && o.EndpointOverride == "" {
		o.EndpointOverride = cfg.String(auth, "endpoint")
	}
	return o
}

// For gives another service the same log-in. endpoint is that service's [section] endpoint_override, "" for none.
func (o Options) For(serviceType, section, endpoint string) Options {
	o.ServiceType, o.ServiceName, o.EndpointOverride, o.override = serviceType, "", endpoint, section
	return o
}

func authOptions(cfg *config.Config, section string) gophercloud.AuthOptions {
	get := func(name string) string { return cfg.String(section, name) }
	or := func(a, b string) string {
		if v := get(a); v != "" {
			return v
		}
		return get(b)
	}
	a := gophercloud.AuthOptions{
		IdentityEndpoint: get("auth_url"),
		Username:         get("username"), UserID: get("user_id"), Password: get("password"), TokenID: get("token"),
		ApplicationCredentialID: get("application_credential_id"), ApplicationCredentialName: get("application_credential_name"),
		ApplicationCredentialSecret: get("application_credential_secret"),
	}
	if a.UserID == "" && a.Username != "" {
		a.DomainID, a.DomainName = or("user_domain_id", "default_domain_id"), ""
		if a.DomainID == "" {
			a.DomainName = or("user_domain_name", "default_domain_name")
		}
	}
	a.Scope = scope(get, or)
	return only(get("auth_type"), a)
}

// only drops what the plugin does not read: a client that finds two ways to log in might take the other one.
func only(plugin string, a gophercloud.AuthOptions) gophercloud.AuthOptions {
	switch plugin {
	case authPassword, authV3Password:
		a.TokenID, a.ApplicationCredentialID, a.ApplicationCredentialName, a.ApplicationCredentialSecret = "", "", "", ""
	case authApplicationCredential:
		a.TokenID, a.Password = "", ""
	case authToken, authV3Token:
		a = gophercloud.AuthOptions{IdentityEndpoint: a.IdentityEndpoint, TokenID: a.TokenID, Scope: a.Scope}
	}
	if a.UserID != "" {
		a.Username = "" // the id says it all
	}
	return a
}

func scope(get func(string) string, or func(a, b string) string) *gophercloud.AuthScope {
	switch {
	case get("trust_id") != "":
		return &gophercloud.AuthScope{TrustID: get("trust_id")}
	case get("project_id") != "":
		return &gophercloud.AuthScope{ProjectID: get("project_id")}
	case get("project_name") != "":
		s := &gophercloud.AuthScope{ProjectName: get("project_name"), DomainID: or("project_domain_id", "default_domain_id")}
		if s.DomainID == "" {
			s.DomainName = or("project_domain_name", "default_domain_name")
		}
		return s
	case get("domain_id") != "":
		return &gophercloud.AuthScope{DomainID: get("domain_id")}
	case get("domain_name") != "":
		return &gophercloud.AuthScope{DomainName: get("domain_name")}
	case get("system_scope") != "":
		return &gophercloud.AuthScope{System: true}
	}
	return nil
}

// transport is what carries the requests.
func (o Options) transport() (*http.Transport, error) {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.MaxIdleConnsPerHost = 16
	t.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: o.Insecure} //nolint:gosec // G402: the operator's own option
	if o.CAFile != "" {
		pem, err := os.ReadFile(o.CAFile)
		if err != nil {
			return nil, fmt.Errorf("[%s] cafile: %w", o.Section, err)
		}
		t.TLSClientConfig.RootCAs = x509.NewCertPool()
		if !t.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("[%s] cafile: %s holds no certificate", o.Section, o.CAFile)
		}
	}
	if o.CertFile != "" {
		key := o.KeyFile
		if key == "" {
			key = o.CertFile
		}
		cert, err := tls.LoadX509KeyPair(o.CertFile, key)
		if err != nil {
			return nil, fmt.Errorf("[%s] certfile: %w", o.Section, err)
		}
		t.TLSClientConfig.Certificates = []tls.Certificate{cert}
	}
	return t, nil
}
