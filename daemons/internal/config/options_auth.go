package config

// pluginOptions declares the options of the keystoneauth plugins password, v3password, v3applicationcredential, none,
// admin_token, token and v3token. auth_type selects the ones that apply.
func pluginOptions() []Option {
	return []Option{
		{Name: "auth_url", Help: "URL of Keystone: https://HOST:5000/v3"},
		{Name: "system_scope", Help: "set to all to request a system-scoped token"},
		{Name: "domain_id", Help: "domain ID for a domain-scoped token"},
		{Name: "domain_name", Help: "domain name for a domain-scoped token"},
		{Name: "project_id", Deprecated: []Name{{Option: "tenant_id"}}, Help: "project ID to scope the token to"},
		{Name: "project_name", Deprecated: []Name{{Option: "tenant_name"}}, Help: "project name to scope the token to; requires a domain, such as project_domain_name"},
		{Name: "project_domain_id", Help: "ID of the project's domain"},
		{Name: "project_domain_name", Help: "name of the project's domain"},
		{Name: "trust_id", Help: "ID of the Keystone trust to use"},
		{Name: "default_domain_id", Help: "default domain ID for the user and the project"},
		{Name: "default_domain_name", Help: "default domain name for the user and the project"},
		{Name: "user_id", Help: "ID of the user to log in as"},
		{Name: "username", Deprecated: []Name{{Option: "user_name"}}, Help: "name of the user to log in as; requires a domain, such as user_domain_name"},
		{Name: "user_domain_id", Help: "ID of the user's domain"},
		{Name: "user_domain_name", Help: "name of the user's domain"},
		{Name: "password", Secret: true, Help: "password of the user; write $$ for each $"},
		{Name: "application_credential_secret", Secret: true, Help: "secret of the application credential; write $$ for each $"},
		{Name: "application_credential_id", Help: "application credential to log in with"},
		{Name: "application_credential_name", Help: "name of the application credential; requires username or user_id"},
		{Name: "endpoint", Deprecated: []Name{{Option: "url"}}, Help: "URL of Nova or Placement with auth_type none"},
		{Name: "token", Secret: true, Help: "token to use with auth_type token"},
	}
}

// credentialOptions declares the options of a section that is referenced only by auth_section.
func credentialOptions() []Option {
	return append(pluginOptions(), Option{Name: "auth_type", Deprecated: []Name{{Option: "auth_plugin"}}, Help: "keystoneauth plugin name"})
}

// adapterOptions declares the keystoneauth session, adapter and plugin options for a client of another service.
func adapterOptions(name, serviceType string) []Option {
	return group(name, append(markCritical(pluginOptions()), []Option{
		{Name: "auth_section", Decides: true, Help: "use this other section for auth options"},
		{Name: "auth_type", Decides: true, Deprecated: []Name{{Option: "auth_plugin"}}, Help: "keystoneauth plugin name; its options are then read from the same section"},
		{Name: "cafile", Help: "CA bundle"},
		{Name: "certfile", Help: "client certificate"},
		{Name: "collect_timing", Kind: Bool, Default: false, Inert: true},
		{Name: "connect_retries", Kind: Int, Inert: true},
		{Name: "connect_retry_delay", Kind: Float, Inert: true},
		{Name: "endpoint_override", Decides: true, Help: "fixed base URL, skips the catalog (version discovery still happens)"},
		{Name: "insecure", Kind: Bool, Default: false, Help: "skip TLS verification"},
		{Name: "keyfile", Help: "client key"},
		{Name: "max_version", Inert: true, Help: "accepted and ignored"},
		{Name: "min_version", Inert: true, Help: "accepted and ignored"},
		{Name: "region_name", Help: "region to select in the service catalog"},
		{Name: "retriable_status_codes", Kind: List, Inert: true},
		{Name: "service_name", Help: "service name to select in the service catalog"},
		{Name: "split_loggers", Kind: Bool, Default: false, Inert: true},
		{Name: "status_code_retries", Kind: Int, Inert: true},
		{Name: "status_code_retry_delay", Kind: Float, Inert: true},
		{Name: "timeout", Kind: Float, Help: "request timeout in seconds, 10 if unset"},
		{Name: "tls_ciphers", Inert: true},
		{Name: "tls_min_version", Choices: []string{"1.2", "1.3"}, Inert: true},
		{Name: "valid_interfaces", Kind: List, Default: []string{"internal", "public"}, Help: "preferred interfaces in order"},
		{Name: "version", Inert: true, Help: "accepted and ignored"},
		{Name: "service_type", Default: serviceType, Help: "service type to select in the service catalog"},
	}...))
}

func glanceOptions() []Option {
	return group("glance", []Option{
		{Name: "cafile", Deprecated: []Name{{Group: "ssl", Option: "ca_file"}}, Help: "CA bundle"},
		{Name: "certfile", Deprecated: []Name{{Group: "ssl", Option: "cert_file"}}, Help: "client certificate"},
		{Name: "collect_timing", Kind: Bool, Default: false, Inert: true},
		{Name: "connect_retries", Kind: Int, Inert: true},
		{Name: "connect_retry_delay", Kind: Float, Inert: true},
		{Name: "endpoint_override", Help: "fixed base URL, skips the catalog (version discovery still happens)"},
		{Name: "insecure", Kind: Bool, Default: false, Deprecated: []Name{{Option: "api_insecure"}}, Help: "skip TLS verification"},
		{Name: "keyfile", Deprecated: []Name{{Group: "ssl", Option: "key_file"}}, Help: "client key"},
		{Name: "max_version", Inert: true, Help: "accepted and ignored"},
		{Name: "min_version", Inert: true, Help: "accepted and ignored"},
		{Name: "num_retries", Kind: Int, Default: 0, Inert: true, Help: "extra attempts for image download (min 0)"},
		{Name: "region_name", Help: "catalog region"},
		{Name: "retriable_status_codes", Kind: List, Inert: true},
		{Name: "service_name", Inert: true, Help: "catalog name"},
		{Name: "service_type", Default: "image", Inert: true, Help: "catalog type"},
		{Name: "split_loggers", Kind: Bool, Default: false, Inert: true},
		{Name: "status_code_retries", Kind: Int, Inert: true},
		{Name: "status_code_retry_delay", Kind: Float, Inert: true},
		{Name: "timeout", Kind: Float, Inert: true, Help: "request timeout in seconds"},
		{Name: "tls_ciphers", Inert: true},
		{Name: "tls_min_version", Choices: []string{"1.2", "1.3"}, Inert: true},
		{Name: "valid_interfaces", Kind: List, Default: []string{"internal", "public"}, Help: "preferred interfaces in order"},
		{Name: "version", Inert: true, Help: "accepted and ignored"},
	})
}

// authTokenOptions declares the API's token validation options. The agent and conductor read them only if an
// auth_section refers to this section.
func authTokenOptions() []Option {
	return group("keystone_authtoken", append(markCritical(pluginOptions()), []Option{
		{Name: "auth_section", Decides: true, Help: "take auth options from another section"},
		{Name: "auth_type", Decides: true, Deprecated: []Name{{Option: "auth_plugin"}}, Help: "auth plugin"},
		{Name: "auth_version", Inert: true, Help: "identity API version"},
		{Name: "cache", Inert: true, Help: "WSGI env key of a cache object"},
		{Name: "cafile", Help: "CA bundle"},
		{Name: "certfile", Help: "client certificate"},
		{
			Name:    "delay_auth_decision",
			Kind:    Bool,
			Default: false,
			Inert:   true,
			Help:    "let unauthenticated requests pass to the app",
			Instead: "the API refuses every request without a valid token",
		},
		{Name: "enforce_token_bind", Default: "permissive", Inert: true, Help: "legacy"},
		{Name: "http_connect_timeout", Kind: Int, Help: "request timeout in seconds, 10 if unset"},
		{Name: "http_request_max_retries", Kind: Int, Default: 3, Help: "number of retries after a connection error"},
		{Name: "include_service_catalog", Kind: Bool, Default: true, Help: "forward the token's image service endpoints to the other Cyborg services"},
		{Name: "insecure", Kind: Bool, Default: false, Help: "skip TLS verification"},
		{Name: "interface", Default: "internal", Help: "interface of Keystone in the catalog"},
		{Name: "keyfile", Help: "client key"},
		{Name: "memcache_password", Secret: true, Inert: true},
		{Name: "memcache_pool_conn_get_timeout", Kind: Int, Default: 10, Inert: true},
		{Name: "memcache_pool_dead_retry", Kind: Int, Default: 300, Inert: true},
		{Name: "memcache_pool_maxsize", Kind: Int, Default: 10, Inert: true},
		{Name: "memcache_pool_socket_timeout", Kind: Int, Default: 3, Inert: true},
		{Name: "memcache_pool_unused_timeout", Kind: Int, Default: 60, Inert: true},
		{Name: "memcache_sasl_enabled", Kind: Bool, Default: false, Inert: true},
		{Name: "memcache_secret_key", Secret: true, Inert: true, Help: "key that protects tokens in memcached"},
		{Name: "memcache_security_strategy", Default: "None", Choices: []string{"None", "MAC", "ENCRYPT"}, Inert: true, Help: "None, MAC or ENCRYPT"},
		{Name: "memcache_tls_allowed_ciphers", Inert: true},
		{Name: "memcache_tls_cafile", Inert: true},
		{Name: "memcache_tls_certfile", Inert: true},
		{Name: "memcache_tls_enabled", Kind: Bool, Default: false, Inert: true},
		{Name: "memcache_tls_keyfile", Inert: true},
		{Name: "memcache_use_advanced_pool", Kind: Bool, Default: true, Inert: true},
		{Name: "memcache_username", Inert: true},
		{Name: "memcached_servers", Kind: List, Deprecated: []Name{{Option: "memcache_servers"}}, Inert: true, Help: "host:port list; tokens are remembered in the process"},
		{Name: "region_name", Help: "region of Keystone in the catalog"},
		{Name: "service_token_roles", Kind: List, Default: []string{"service"}, Help: "a service token must have at least one of these roles"},
		{Name: "service_token_roles_required", Kind: Bool, Default: true, Help: "reject service tokens that have none of service_token_roles; if false, such tokens are ignored"},
		{Name: "service_type", Help: "name of this service in access rules of application credentials; accelerator if unset"},
		{Name: "token_cache_time", Kind: Int, Default: 300, Help: "seconds to cache a valid token; 0 or less disables the cache"},
		{Name: "www_authenticate_uri", Help: "Keystone URL sent to clients in 401 responses; auth_url if unset"},
	}...))
}

// serviceUserOptions declares the options for sending a service token with a user's token.
func serviceUserOptions() []Option {
	return group("service_user", append(pluginOptions(), []Option{
		{Name: "auth_section", Help: "use this other section for auth options"},
		{Name: "auth_type", Deprecated: []Name{{Option: "auth_plugin"}}, Help: "keystoneauth plugin name; its options are then read from the same section"},
		{Name: "cafile", Help: "CA bundle"},
		{Name: "certfile", Help: "client certificate"},
		{Name: "collect_timing", Kind: Bool, Default: false, Inert: true},
		{Name: "insecure", Kind: Bool, Default: false, Help: "skip TLS verification"},
		{Name: "keyfile", Help: "client key"},
		{Name: "send_service_user_token", Kind: Bool, Default: false, Help: "add the service token to user-token requests (Glance download)"},
		{Name: "split_loggers", Kind: Bool, Default: false, Inert: true},
		{Name: "timeout", Kind: Float, Help: "request timeout in seconds"},
		{Name: "tls_ciphers", Inert: true},
		{Name: "tls_min_version", Choices: []string{"1.2", "1.3"}, Inert: true},
	}...))
}
