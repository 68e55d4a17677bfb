// Package api implements version 2 of the accelerator REST API. It matches Cyborg 17.0.0 in paths, microversions,
// bodies, headers, error formats and status codes, including their quirks.
//
// [New] builds an http.Handler from a few interfaces: [Store] reads the database, [Teardown] deletes requests in this
// process as the Python API does, [Conductor] writes by RPC, and [Authenticator] identifies the caller. [NoAuth] makes
// every caller an administrator and may be used only on a loopback address.
//
//	handler, err := api.New(api.Config{Store: db, Conductor: conductor, Authenticator: api.NoAuth(), Policy: enforcer})
//
// # Order of checks
//
// OPTIONS, token (401), microversion (406), path (404), method (405), Accept (406),
// policy (403), query and body (400, 415), then the resource itself. The root and
// the version document need no token.
//
// # Microversions
//
// 2.0 is the default. 2.1 lets administrators set an ARQ's project, 2.2 finds device
// profiles by name, 2.3 shows the status of devices, 2.4 shows managed, stateful and
// numa_node of attach handles with their JSON types.
//
// # Differences from the Python API
//
// docs/api/README.md lists the differences and their reasons, and the replay tests enforce that list. Responses never
// contain tracebacks or SQL, and values that would break later reads are rejected.
//
// A [Handler] is safe for concurrent use.
package api
