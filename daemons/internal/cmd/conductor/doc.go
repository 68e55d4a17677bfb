// Package conductor implements cyborg-conductor, which configures the conductor from cyborg.conf and serves it on the
// RPC topic cyborg-conductor.
//
//	daemon := conductor.Daemon{}
//	os.Exit(daemon.Main(ctx, service.Invocation{…}))
//
// Remotable methods run directly against the database; this process never uses indirection. [upgrade_levels] caps the
// messages sent to agents, not the messages that the conductor accepts.
//
// # Placement and Nova
//
// [placement] and [nova] hold Keystone credentials (package keystone). For a service that needs no token, set auth_type
// = none and endpoint_override. Development mode (package deployment) uses an in-process Placement with one host, named
// by [agent] resource_provider_name. Development mode also logs Nova events instead of sending them. If [nova] is
// missing in production mode, the conductor still starts, but every bind returns an error and the daemon is not ready.
//
// # Commands
//
//	cyborg-conductor plan --hostname HOST [--report FILE] [--json]
//	cyborg-conductor forget-host HOST [--orphans]
//	cyborg-conductor steps [--json]
//	cyborg-conductor release-step HANDLE [--force]
//	cyborg-conductor nvme [--json]
//	cyborg-conductor nvme retry DEVICE
//	cyborg-conductor nvme force-available DEVICE --force
//
// These are the older spellings of cyborg-manage commands. Package manage implements them.
//
// # Database
//
// The conductor creates and upgrades a SQLite database itself. A database server must be prepared with cyborg-dbsync.
package conductor
