// Package deployment decides whether a configuration runs in development mode or in production mode. Only development
// mode allows embedded substitutes for cloud services. For each program, the package lists the missing settings, the
// substitutes in use and the optional services that are not configured.
//
//	v := deployment.Conductor(cfg)
//	if v.Missing != nil { … } // do not start; the error lists every problem
//
// Development mode requires a local message bus and database (loopback address, Unix socket or SQLite file) and empty
// [keystone_authtoken], [placement] and [nova] sections. cyborg-standalone always runs in development mode.
//
// In development mode, the message bus defaults to a local broker and the database defaults to a SQLite file.
// Production mode requires both to be set. A completely empty configuration selects production mode, because the files
// were probably not found.
//
// The package does no name lookups or network I/O. Each value is validated by the package that uses it; credentials are
// validated by package keystone.
package deployment
