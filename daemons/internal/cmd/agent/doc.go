// Package agent implements cyborg-agent, which configures the agent of package daemons/agent from cyborg.conf and
// connects it to the message bus.
//
// The program links no database driver. It reads and updates stored objects only through the conductor, using object
// indirection under the version cap [upgrade_levels] conductor.
//
//	daemon := agent.Daemon{Sysfs: "/sys"}
//	os.Exit(daemon.Main(ctx, service.Invocation{…}))
//
// The agent serves the RPC topic cyborg-agent under [DEFAULT] host and, if it differs, under its resource provider
// name. preview_report returns the report that the agent would send, cleanup_device requests the erase of an NVMe
// drive, and the Cyborg 17 methods program FPGAs and manage mediated devices.
//
// # Host names
//
// The agent reports under the name of the host's resource provider. If [placement] is configured, it looks up [agent]
// resource_provider_name and then [DEFAULT] host at startup. It exits only if Placement confirms that neither exists
// after resource_provider_startup_retries. Without an answer from Placement, it reports under the configured name and
// falls back to [DEFAULT] host if the conductor cannot find that provider.
//
// # Readiness
//
// The process becomes ready when its first report is accepted, and unready after three report intervals without a
// success. /readyz and the systemd status show the reason.
package agent
