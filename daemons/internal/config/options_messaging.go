package config

func rabbitOptions(f Facts) []Option {
	return group("oslo_messaging_rabbit", []Option{
		{Name: "amqp_auto_delete", Kind: Bool, Default: false, Help: "declare the topic queues and the control exchange as auto-delete"},
		{Name: "amqp_durable_queues", Kind: Bool, Default: false, Help: "declare the topic queues and the control exchange as durable"},
		{Name: "conn_pool_min_size", Kind: Int, Default: 2, Inert: true, Help: "kept connections"},
		{Name: "conn_pool_ttl", Kind: Int, Default: 1200, Inert: true, Help: "seconds to keep an idle connection"},
		{Name: "direct_mandatory_flag", Kind: Bool, Default: true, Removal: "it has no effect here", Inert: true, Help: "mandatory flag on replies"},
		{Name: "enable_cancel_on_failover", Kind: Bool, Default: false, Help: "have the broker cancel consumers when their queue fails over"},
		{Name: "heartbeat_rate", Kind: Int, Default: 3, Help: "accepted and ignored"},
		{Name: "heartbeat_timeout_threshold", Kind: Int, Default: 60, Help: "seconds without a heartbeat before a connection is considered dead; 0 uses the broker's interval"},
		{Name: "hostname", Default: f.Hostname, Help: "host name used in queue names with use_queue_manager"},
		{Name: "kombu_compression", Help: "message compression: gzip, or unset for none"},
		{Name: "kombu_failover_strategy", Default: "round-robin", Choices: []string{"round-robin", "shuffle"}, Help: "order in which brokers are tried after a connection failure"},
		{Name: "kombu_missing_consumer_retry_timeout", Kind: Int, Default: 60, Deprecated: []Name{{Option: "kombu_reconnect_timeout"}}, Help: "seconds to retry a reply while the client's queue is missing"},
		{Name: "kombu_reconnect_delay", Kind: Float, Default: 1.0, Max: new(4.5), Help: "accepted and ignored"},
		{Name: "kombu_reconnect_splay", Kind: Float, Default: 0.0, Help: "accepted and ignored"},
		{Name: "processname", Default: f.Program, Help: "process name used in queue names with use_queue_manager (Debian sets it in the environment)"},
		{Name: "response_timeout", Kind: Int, Default: 10, Min: new(1.0), Max: new(3600.0), Ours: true, Help: "seconds that a broker node may stay silent before its connections move to another node"},
		{Name: "rabbit_ha_queues", Kind: Bool, Default: false, Help: "declare classic queues as mirrored"},
		{Name: "rabbit_interval_max", Kind: Int, Default: 30, Min: new(1.0), Help: "maximum seconds between connection attempts"},
		{Name: "rabbit_login_method", Default: "AMQPLAIN", Choices: []string{"PLAIN", "AMQPLAIN", "EXTERNAL", "RABBIT-CR-DEMO"}, Help: "SASL mechanism; RABBIT-CR-DEMO is not supported"},
		{Name: "rabbit_qos_prefetch_count", Kind: Int, Default: 0, Help: "number of messages to prefetch; 0 lets each consumer choose"},
		{Name: "rabbit_quorum_delivery_limit", Kind: Int, Default: 0, Help: "maximum redeliveries of a message in a quorum queue; 0 uses the broker's default"},
		{Name: "rabbit_quorum_max_memory_bytes", Kind: Int, Default: 0, Help: "maximum bytes that a quorum queue keeps in memory; 0 uses the broker's default"},
		{Name: "rabbit_quorum_max_memory_length", Kind: Int, Default: 0, Help: "maximum messages that a quorum queue keeps in memory; 0 uses the broker's default"},
		{Name: "rabbit_quorum_queue", Kind: Bool, Default: false, Help: "use quorum queues for RPC"},
		{Name: "rabbit_retry_backoff", Kind: Int, Default: 2, Help: "seconds added to the delay after each failed connection attempt"},
		{Name: "rabbit_retry_interval", Kind: Int, Default: 1, Min: new(1.0), Help: "seconds before the first connection retry"},
		{Name: "rabbit_stream_fanout", Kind: Bool, Default: false, Help: "use stream queues for fanout"},
		{Name: "rabbit_transient_queues_ttl", Kind: Int, Default: 1800, Help: "seconds after which an unused reply or fanout queue expires; 0 disables expiry"},
		{Name: "rabbit_transient_quorum_queue", Kind: Bool, Default: false, Help: "use quorum queues for reply and fanout queues too"},
		{Name: "rpc_conn_pool_size", Kind: Int, Default: 30, Min: new(1.0), Inert: true, Help: "connection pool"},
		{Name: "ssl", Kind: Bool, Default: false, Help: "connect to the broker with TLS"},
		{Name: "ssl_ca_file", Default: "", Help: "CA bundle for verifying the broker"},
		{Name: "ssl_cert_file", Default: "", Help: "client certificate"},
		{Name: "ssl_enforce_fips_mode", Kind: Bool, Default: false, Removal: "it has no effect here", Inert: true},
		{Name: "ssl_enforce_hostname_verification", Kind: Bool, Default: true, Removal: "oslo.messaging will remove it", Help: "ignored; with ssl_ca_file, the broker's host name is always verified"},
		{Name: "ssl_key_file", Default: "", Help: "client key"},
		{Name: "ssl_version", Default: "", Help: "minimum TLS version: TLSv1_2 (also if unset or older) or TLSv1_3"},
		{Name: "use_queue_manager", Kind: Bool, Default: false, Help: "use stable queue names instead of random ones"},
	})
}

func notificationOptions() []Option {
	return group("oslo_messaging_notifications", []Option{
		{Name: "driver", Kind: MultiStr, Inert: true, Help: "messagingv2, messaging, log, routing, test, noop"},
		{Name: "retry", Kind: Int, Default: -1, Inert: true, Help: "-1 forever"},
		{Name: "topics", Kind: List, Default: []string{"notifications"}, Inert: true, Help: "topics"},
		{Name: "transport_url", Secret: true, Inert: true, Help: "other bus for notifications"},
	})
}
