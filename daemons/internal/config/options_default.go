package config

// The options of [DEFAULT], as Cyborg 17.0.0 and its libraries declare them.

func defaultOptions(f Facts) []Option {
	return group("DEFAULT", []Option{
		{Name: "api_paste_config", Default: "api-paste.ini", Removal: "it has no effect here", Inert: true, Help: "oslo.service wsgi, not the [api] one"},
		{Name: "backdoor_port", Removal: "it has no effect here", Inert: true, Help: "ignored by the threading backend"},
		{Name: "backdoor_socket", Removal: "it has no effect here", Inert: true, Help: "ignored by the threading backend"},
		{Name: "bind_timeout", Kind: Int, Default: 60, Help: "seconds to wait for asynchronous ARQ bind jobs"},
		{Name: "bindir", Default: "$pybasedir/bin", Inert: true, Help: "unused"},
		{Name: "client_socket_timeout", Kind: Int, Default: 900, Removal: "it has no effect here", Inert: true, Help: "built-in API server"},
		{Name: "control_exchange", Default: "cyborg", Decides: true, Help: "AMQP exchange (library default openstack, Cyborg sets cyborg)"},
		{Name: "debug", Kind: Bool, Default: false, Flag: "debug", Short: "d", Mutable: true, Help: "log at DEBUG level instead of INFO"},
		{Name: "default_log_levels", Kind: List, Default: defaultLogLevels(), Help: "logger=LEVEL pairs; applied on reload"},
		{Name: "executor_thread_pool_size", Kind: Int, Default: 64, Min: new(0.0), Deprecated: []Name{{Option: "rpc_thread_pool_size"}}, Help: "maximum number of RPC requests handled concurrently"},
		{Name: "fatal_exception_format_errors", Kind: Bool, Default: false, Inert: true, Help: "raise when an exception template lacks an argument"},
		{Name: "graceful_shutdown_timeout", Kind: Int, Default: 60, Min: new(0.0), Help: "seconds to wait for running requests at shutdown, 0 for no limit"},
		{Name: "host", Kind: HostAddr, Default: f.Hostname, Decides: true, Help: "RPC server name of this process; must be usable in a queue name"},
		{Name: "instance_format", Default: "[instance: %(uuid)s] ", Inert: true, Help: "unused here"},
		{Name: "instance_uuid_format", Default: "[instance: %(uuid)s] ", Inert: true, Help: "unused here"},
		{Name: "log_config_append", Deprecated: []Name{{Option: "log_config"}}, Flag: "log-config-append", Mutable: true, Inert: true, Instead: formFixed, Help: "Python logging config file; overrides the other logging options"},
		{Name: "log_date_format", Default: "%Y-%m-%d %H:%M:%S", Flag: "log-date-format", Inert: true, Instead: formFixed, Help: "date part format"},
		{Name: "log_dir", Deprecated: []Name{{Option: "logdir"}}, Flag: "log-dir", Help: "log directory; the file is PROGRAM.log unless log_file is set"},
		{Name: "log_file", Deprecated: []Name{{Option: "logfile"}}, Flag: "log-file", Help: "log file, relative to log_dir"},
		{Name: "log_color", Kind: Bool, Default: false, Inert: true, Help: "ANSI colours on a tty"},
		{Name: "log_options", Kind: Bool, Default: true, Help: "dump all options at DEBUG on start"},
		{Name: "log_rotate_interval", Kind: Int, Default: 1, Help: "number of log_rotate_interval_type units between rotations; for Weekday, the last day in each file (0 is Monday); ignored for Midnight"},
		{Name: "log_rotate_interval_type", Default: "days", Choices: []string{"Seconds", "Minutes", "Hours", "Days", "Weekday", "Midnight"}, IgnoreCase: true, Help: "time unit of log_rotate_interval"},
		{Name: "log_rotation_type", Default: "none", Choices: []string{"interval", "size", "none"}, IgnoreCase: true, Help: "how to rotate the log file: interval, size or none"},
		{Name: "logging_context_format_string", Default: "%(asctime)s.%(msecs)03d %(process)d %(levelname)s %(name)s [%(global_request_id)s %(request_id)s %(user_identity)s] %(instance)s%(message)s", Inert: true, Instead: formFixed, Help: "record format with request context"},
		{Name: "logging_debug_format_suffix", Default: "%(funcName)s %(pathname)s:%(lineno)d", Inert: true, Instead: formFixed, Help: "appended at DEBUG"},
		{Name: "logging_default_format_string", Default: "%(asctime)s.%(msecs)03d %(process)d %(levelname)s %(name)s [-] %(instance)s%(message)s", Inert: true, Instead: formFixed, Help: "record format without context"},
		{Name: "logging_exception_prefix", Default: "%(asctime)s.%(msecs)03d %(process)d ERROR %(name)s %(instance)s", Inert: true, Instead: formFixed, Help: "prefix of each traceback line"},
		{Name: "logging_user_identity_format", Default: "%(user)s %(project)s %(domain)s %(system_scope)s %(user_domain)s %(project_domain)s", Inert: true, Instead: formFixed, Help: "user_identity part"},
		{Name: "max_header_line", Kind: Int, Default: 16384, Removal: "it has no effect here", Inert: true, Help: "built-in API server"},
		{Name: "max_logfile_count", Kind: Int, Default: 30, Help: "number of rotated log files to keep"},
		{Name: "max_logfile_size_mb", Kind: Int, Default: 200, Help: "log file size in MB that triggers rotation"},
		{Name: "periodic_interval", Kind: Int, Default: 60, Inert: true, Help: "upper bound of the sleep between periodic loop iterations (does not change the 60 s report period)"},
		{Name: "publish_errors", Kind: Bool, Default: false, Inert: true, Help: "emit error notifications"},
		{Name: "pybasedir", Default: "/var/lib/cyborg", Help: "default value of state_path"},
		{Name: "rate_limit_burst", Kind: Int, Default: 0, Inert: true, Instead: "every record is logged", Help: "records per window"},
		{Name: "rate_limit_except_level", Default: "CRITICAL", Choices: []string{"CRITICAL", "ERROR", "INFO", "WARNING", "DEBUG", ""}, Inert: true, Help: "level never limited"},
		{Name: "rate_limit_interval", Kind: Int, Default: 0, Inert: true, Instead: "every record is logged", Help: "log rate limit window s (0 off)"},
		{Name: "rpc_ping_enabled", Kind: Bool, Default: false, Help: "answer ping RPCs"},
		{Name: "rpc_response_timeout", Kind: Int, Default: 60, Help: "seconds to wait for an RPC reply"},
		{Name: "state_path", Default: "$pybasedir", Help: "directory for persistent state, including the default SQLite database"},
		{Name: "syslog_log_facility", Default: "LOG_USER", Flag: "syslog-log-facility", Help: "syslog facility"},
		{Name: "tcp_keepidle", Kind: Int, Default: 600, Removal: "it has no effect here", Inert: true, Help: "built-in API server"},
		{Name: "thread_pool_size", Kind: Int, Default: 10, Help: "maximum number of concurrent asynchronous bind jobs"},
		{Name: "transport_url", Default: "rabbit://", Secret: true, Decides: true, Help: "message bus URL"},
		{Name: "use_journal", Kind: Bool, Default: false, Flag: "use-journal", Inert: true, Instead: "without a log file systemd passes the lines to the journal", Help: "log to journald"},
		{Name: "use_json", Kind: Bool, Default: false, Flag: "use-json", Help: "JSON log records"},
		{Name: "use_syslog", Kind: Bool, Default: false, Flag: "use-syslog", Help: "log to syslog"},
		{Name: "use_stderr", Kind: Bool, Default: false, Help: "also log to stderr when files/syslog are used (stderr is used anyway when nothing else is set)"},
		{Name: "watch_log_file", Kind: Bool, Default: false, Flag: "watch-log-file", Inert: true, Instead: "a log file that was renamed is always followed", Help: "used by older Python Cyborg releases"},
		{Name: "wsgi_default_pool_size", Kind: Int, Default: 100, Removal: "it has no effect here", Inert: true, Help: "built-in API server"},
		{Name: "wsgi_keep_alive", Kind: Bool, Default: true, Removal: "it has no effect here", Inert: true, Help: "built-in API server"},
		{Name: "wsgi_log_format", Default: `%(client_ip)s "%(request_line)s" status: %(status_code)s  len: %(body_length)s time: %(wall_seconds).7f`, Removal: "it has no effect here", Inert: true, Help: "built-in API server"},
		{Name: "wsgi_server_debug", Kind: Bool, Default: false, Removal: "it has no effect here", Inert: true, Help: "built-in API server"},
	})
}

// formFixed explains why log format options have no effect.
const formFixed = "the form of log lines is fixed"

// defaultLogLevels returns oslo.log's default list. Most entries name Python libraries, but they are kept because
// operators copy the list.
func defaultLogLevels() []string {
	return []string{
		"amqp=WARN",
		"boto=WARN",
		"sqlalchemy=WARN",
		"suds=INFO",
		"oslo.messaging=INFO",
		"oslo_messaging=INFO",
		"iso8601=WARN",
		"requests.packages.urllib3.connectionpool=WARN",
		"urllib3.connectionpool=WARN",
		"websocket=WARN",
		"requests.packages.urllib3.util.retry=WARN",
		"urllib3.util.retry=WARN",
		"keystonemiddleware=WARN",
		"routes.middleware=WARN",
		"stevedore=WARN",
		"taskflow=WARN",
		"keystoneauth=WARN",
		"oslo.cache=INFO",
		"oslo_policy=INFO",
		"dogpile.core.dogpile=INFO",
	}
}
