package config

func databaseOptions() []Option {
	return group("database", []Option{
		{Name: "asyncio_connection", Secret: true, Inert: true, Help: "unused"},
		{Name: "asyncio_slave_connection", Secret: true, Inert: true, Help: "unused"},
		{Name: "backend", Default: "sqlalchemy", Inert: true},
		{Name: "connection", Secret: true, Decides: true, Help: "SQLAlchemy URL of the database (development default: sqlite:///$state_path/cyborg.sqlite)"},
		{Name: "connection_debug", Kind: Int, Default: 0, Max: new(100.0), Inert: true, Help: "SQL echo verbosity"},
		{Name: "connection_parameters", Default: "", Help: "extra query parameters appended to the connection URL"},
		{Name: "connection_recycle_time", Kind: Int, Default: 3600, Help: "seconds after which a pooled connection is replaced"},
		{Name: "connection_trace", Kind: Bool, Default: false, Inert: true, Help: "add stack to SQL comments"},
		{Name: "db_inc_retry_interval", Kind: Bool, Default: true, Inert: true, Help: "double the sleep"},
		{Name: "db_max_retries", Kind: Int, Default: 20, Inert: true, Help: "attempts (-1 forever)"},
		{Name: "db_max_retry_interval", Kind: Int, Default: 10, Inert: true, Help: "maximum seconds between retries"},
		{Name: "db_retry_interval", Kind: Int, Default: 1, Inert: true, Help: "seconds between retries"},
		{Name: "max_overflow", Kind: Int, Default: 50, Help: "connections allowed in addition to max_pool_size, while the total is below 10; -1 sets no limit"},
		{Name: "max_pool_size", Kind: Int, Default: 5, Help: "number of connections kept in the pool"},
		{Name: "max_retries", Kind: Int, Default: 10, Help: "connection attempts at startup; -1 retries forever"},
		{Name: "mysql_engine", Default: "InnoDB", Inert: true, Help: "no effect with mysql+pymysql URLs"},
		{Name: "mysql_sql_mode", Default: "TRADITIONAL", Help: "SQL mode set on each connection; empty keeps server default"},
		{Name: "mysql_wsrep_sync_wait", Kind: Int, Help: "value of Galera's wsrep_sync_wait; unset: causal reads are turned on if the server is a Galera node"},
		{Name: "pool_timeout", Kind: Int, Inert: true, Help: "seconds to wait for a pooled connection"},
		{Name: "response_timeout", Kind: Int, Default: 15, Min: new(1.0), Max: new(86400.0), Ours: true, Help: "seconds that the server may stay silent before the transaction is retried on a new connection"},
		{Name: "retry_interval", Kind: Int, Default: 10, Help: "seconds between connection attempts at startup"},
		{Name: "slave_connection", Secret: true, Inert: true, Help: "read-only URL (readers use it)"},
		{Name: "sqlite_synchronous", Kind: Bool, Default: true, Help: "use synchronous writes with SQLite"},
		{Name: "synchronous_reader", Kind: Bool, Default: true, Inert: true, Help: "reader waits for replica"},
		{Name: "use_db_reconnect", Kind: Bool, Default: false, Inert: true, Help: "retry on lost connection"},
	})
}
