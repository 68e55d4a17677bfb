// Package messaging builds RPC transports, clients and servers from the daemons' configuration. It is the one place that
// reads [DEFAULT] transport_url, control_exchange, rpc_response_timeout, executor_thread_pool_size,
// graceful_shutdown_timeout and rpc_ping_enabled, [oslo_messaging_rabbit] and [upgrade_levels].
//
//	metrics := messaging.NewMetrics(registry, "cyborg-agent")
//	bus, err := messaging.Open(cfg, log, metrics)
//	client := messaging.NewClient(cfg, bus, wire, log, metrics)
//	limits, err := messaging.Limits(cfg)
//	conductor, err := cyborgrpc.NewConductorAPI(client, wire, limits)
//
// The transport connects on first use and retries indefinitely. [Check] validates the configuration without connecting.
package messaging
