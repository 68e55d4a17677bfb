// Package authtoken tells the REST API who calls it: it checks the tokens of requests with Keystone v3, as
// keystonemiddleware does for the Python services.
//
//	callers, err := authtoken.New(authtoken.OptionsOf(cfg))
//	settings.Authenticator = callers // settings is an api.Config
//
// [Authenticator.Authenticate] reads X-Auth-Token, which says who the caller is, and X-Service-Token, with which
// another service (Nova) calls on a user's behalf. Keystone is asked with the credentials of [keystone_authtoken].
//
// # What is remembered
//
// A valid token is good for token_cache_time without another question, and never beyond its own end; so a revoked
// token is refused after that time at the latest. A refused one is refused for ten seconds. Both are found by a hash:
// tokens themselves are neither kept nor logged. Simultaneous requests with the same token ask once.
//
// # When Keystone does not answer
//
// Tokens that are remembered go on working. For others Authenticate returns an error that is not [api.ErrUnauthorized],
// since nobody knows whether they are valid. The log has one ERROR when that begins, with what to do, and a line when
// it is over.
//
// An Authenticator is safe for concurrent use and starts no goroutine.
package authtoken
