// Package keystone gives the daemons clients of other OpenStack services that log in to Keystone with the service
// credentials of a configuration section ([placement], [nova], …).
//
//	session, err := keystone.New(keystone.OptionsOf(cfg, "placement"))
//	client := session.Service("placement") // *gophercloud.ServiceClient
//
// A [Session] logs in with its first request and keeps the token until the service refuses it or it runs out; then
// it logs in once more and repeats the request. So a Keystone that is down when the daemon starts stops nothing: the
// request fails and the next one tries again. Every error names the address that was asked.
//
// # Endpoints
//
// The endpoint comes from the token's catalog, in the order of valid_interfaces, or is endpoint_override, in which
// %(project_id)s and %(user_id)s stand for those of the token. One without a version, as http://nova:8774, is asked for its
// versions, once for each log-in, and the newest of the wanted major version is used: Nova's root would answer 300 to
// anything else. The rules are those of keystoneauth: a link's host does not count, and a service without a version
// document is used as it is. Placement has one version, at its root.
//
// # Log-ins
//
// auth_type password, v3password, v3applicationcredential, token, v3token and none are known. Identity API v3 only.
// A token without a project is good for its user's default project, else for what it was made for.
//
// A Session is safe for concurrent use and starts no goroutine.
package keystone
