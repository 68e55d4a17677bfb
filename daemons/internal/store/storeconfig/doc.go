// Package storeconfig opens the store that the [database] section of cyborg.conf
// names ([Open]), or says how ([Config]).
//
// Read are connection (default: cyborg.sqlite in state_path),
// connection_parameters, max_pool_size, max_overflow,
// connection_recycle_time, max_retries, retry_interval, mysql_sql_mode,
// mysql_wsrep_sync_wait and sqlite_synchronous. The others have no effect:
// conflicts and lost connections are always retried, and readers use the same
// server as writers.
package storeconfig
