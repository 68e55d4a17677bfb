// Package deployment decides whether a configuration runs in development mode, where embedded substitutes may replace
// cloud services, or in production mode, where they may not. For each program it lists the missing settings, the
// substitutes in use and the optional services that are not configured.
//
//	v := deployment.Conductor(cfg)
//	if v.Missing != nil { … } // do not start; the error lists every problem
//
// Development mode requires a local message bus and database (loopback address, Unix socket or SQLite file) and empty
// [keystone_authtoken], [placement] and [nova] sections. cyborg-standalone always runs in development mode.
//
// Unset options take their defaults: a local broker and a SQLite file. Production mode reports them as missing instead.
// Having no configuration at all also selects production mode, because it suggests that the files were not found.
//
// The package does no name lookups or network I/O. Each value is validated by the package that uses it; credentials are
// validated by package keystone.
package deployment
