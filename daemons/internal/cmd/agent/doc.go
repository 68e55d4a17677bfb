// Package agent implements cyborg-agent, which configures the agent of package daemons/agent from cyborg.conf and
// connects it to the message bus.
//
// The program links no database driver. It reads and updates stored objects only through the conductor, using object
// indirection under the version cap [upgrade_levels] conductor.
//
//	daemon := agent.Daemon{Sysfs: "/sys"}
//	os.Exit(daemon.Main(ctx, service.Invocation{…}))
//
// The agent serves the RPC topic cyborg-agent under two server names, which may be the same: [DEFAULT] host and its
// resource provider name. The method preview_report returns the report that the agent would send. The method
// cleanup_device requests the erase of an NVMe drive. The Cyborg 17 methods program FPGAs and manage mediated devices.
// The method list_drives returns the status of the NVMe drives.
//
// # Host names
//
// The agent reports under the name of the host's resource provider. If [placement] is configured, the agent looks for
// that provider at startup, first under [agent] resource_provider_name and then under [DEFAULT] host. The agent exits
// if Placement still has neither provider after resource_provider_startup_retries retries. If Placement does not
// answer, the agent reports under resource_provider_name. If the conductor cannot find that provider, the agent falls
// back to [DEFAULT] host.
//
// # Readiness
//
// The process becomes ready when its first report is accepted, and unready after three report intervals without a
// success. /readyz and the systemd status show the reason.
//
// # Files
//
// A file's name begins with its subject:
//
//   - daemon: startup, assembly and readiness.
//   - endpoint: the RPC methods, and when the agent serves them.
//   - metrics: the metrics of cards and drives.
//   - explain, nvme, record, report: the commands of those names.
package agent
