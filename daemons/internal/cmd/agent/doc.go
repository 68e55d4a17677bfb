// Package agent is the process cyborg-agent: it makes an agent of package daemons/agent from cyborg.conf and runs
// it over the message bus.
//
// It reads and updates persisted objects through the conductor alone. Object indirection is wired before any object
// operation: the remotable methods are bound to the conductor's client, under the cap [upgrade_levels] conductor,
// when the process starts, and there is nothing else they could run on, since no database driver is linked.
//
//	daemon := agent.Daemon{Sysfs: "/sys"}
//	os.Exit(daemon.Main(ctx, service.Invocation{…}))
//
// The agent answers on topic cyborg-agent at [DEFAULT] host, and at the name of its resource provider where that is
// another: preview_report says what it would report now, cleanup_device that an NVMe drive waits for its erase, and the
// methods of Cyborg 17 program FPGAs and make mediated devices.
//
// # Names of the host
//
// Reports are filed under the name of the host's resource provider in Placement. With [placement] that is looked up at
// start: [agent] resource_provider_name, then [DEFAULT] host. Only when Placement answers that it has neither, after
// resource_provider_startup_retries, does the process end. Otherwise the configured name counts, and [DEFAULT] host is
// tried when the conductor's Placement does not know it.
//
// # Readiness
//
// The process is ready once a report was taken, and not any more after three periods without one; /readyz and the
// status that systemd shows say why.
package agent
