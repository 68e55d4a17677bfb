// Package conductor is the process cyborg-conductor: it makes a conductor of package conductor from cyborg.conf and
// serves it on the message bus, topic cyborg-conductor.
//
//	daemon := conductor.Daemon{}
//	os.Exit(daemon.Main(ctx, service.Invocation{…}))
//
// Remotable methods run here against the database: indirection is never set in this process. [upgrade_levels] limits
// what its clients send to agents, never what it accepts.
//
// # Placement and Nova
//
// [placement] and [nova] hold the credentials that log in to Keystone (package keystone); auth_type = none with
// endpoint_override names a service that asks for no token. In a trial (package deployment) a Placement in the
// process stands in, which knows the host of [agent] resource_provider_name, and what Nova would be told is logged. A
// deployment without [nova] is served too: the caller of every bind gets an error, and the daemon is not ready.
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
// plan shows what the next report of a host would change and writes nothing; without a file the host's agent is asked
// for it. forget-host removes the rows and providers that a dead compute node left, and refuses while anything of it is
// allocated; with --orphans it removes only the providers without a row that plan names. steps lists the steps on
// hosts, such as the programming of an FPGA, that have an attach handle; release-step says of one that it has ended.
// nvme lists the NVMe drives; nvme retry has one erased again whose erase failed, and nvme force-available declares it
// clean and records who did.
//
// # Database
//
// A SQLite file is created and brought to the current schema; a server's database must have it (cyborg-dbsync).
package conductor
