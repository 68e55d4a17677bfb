// Package authtoken authenticates REST API requests by validating their tokens with Keystone v3, as keystonemiddleware
// does for the Python services.
//
//	callers, err := authtoken.New(authtoken.OptionsOf(cfg))
//	settings.Authenticator = callers // settings is an api.Config
//
// [Authenticator.Authenticate] reads X-Auth-Token, which identifies the user, and X-Service-Token, which a service such
// as Nova adds when it acts for a user. It logs in to Keystone with the credentials in [keystone_authtoken].
//
// # Caching
//
// A valid token is cached for token_cache_time or until it expires, so a revocation takes effect within that time. An
// invalid token is cached for ten seconds. The cache key is a hash; tokens are never stored or logged. Concurrent
// requests with the same token share one validation.
//
// # Keystone outages
//
// Cached tokens keep working. Other tokens may or may not be valid, so Authenticate returns an error other than
// [api.ErrUnauthorized]. One ERROR is logged when the outage begins, and one INFO when it ends.
//
// An Authenticator is safe for concurrent use and starts no goroutine.
package authtoken
