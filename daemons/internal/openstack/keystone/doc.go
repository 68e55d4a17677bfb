// Package keystone provides authenticated clients for other OpenStack services. They log in to Keystone with the
// credentials in a configuration section such as [placement] or [nova].
//
//	session, err := keystone.New(keystone.OptionsOf(cfg, "placement"))
//	client := session.Service("placement") // *gophercloud.ServiceClient
//
// A [Session] logs in on its first request. When the token expires or is rejected, it logs in again and retries the
// request. A Keystone outage therefore does not prevent startup; requests fail until Keystone is back. Every error
// includes the URL that was contacted. Package transport describes connections and retries.
//
// # Endpoints
//
// If endpoint_override is set, it is the endpoint, with %(project_id)s and %(user_id)s filled in from the token.
// Otherwise the endpoint is the first catalog entry that matches valid_interfaces.
//
// Nova responds with 300 at an unversioned endpoint such as http://nova:8774. For such an endpoint, the session
// discovers the newest matching version once per login. As in keystoneauth, hosts in version links are ignored, and an
// endpoint without a version document is used unchanged. Placement needs no discovery.
//
// # Authentication
//
// The supported values of auth_type are password, v3password, v3applicationcredential, token, v3token and none. Only
// Identity API v3 is supported. If a token is configured without a project, the session uses the user's default
// project, or else the token's original scope.
//
// A Session is safe for concurrent use and starts no goroutine.
package keystone
