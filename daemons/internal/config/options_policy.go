package config

func policyOptions() []Option {
	return group("oslo_policy", []Option{
		{Name: "enforce_new_defaults", Kind: Bool, Default: false, Help: "ignore deprecated defaults"},
		{Name: "enforce_scope", Kind: Bool, Default: true, Removal: "oslo.policy will remove it", Help: "check token scope"},
		{Name: "policy_default_rule", Default: "default", Help: "rule that decides references to undefined rules"},
		{Name: "policy_dirs", Kind: MultiStr, Default: []string{"policy.d"}, Help: "directories with additional policy files, relative to the configuration directory"},
		{Name: "policy_file", Default: "policy.yaml", Help: "main policy file (missing is fine)"},
		{Name: "remote_content_type", Default: "application/x-www-form-urlencoded", Choices: []string{"application/x-www-form-urlencoded", "application/json"}, Inert: true, Help: "http: checks"},
		{Name: "remote_ssl_ca_crt_file", Inert: true},
		{Name: "remote_ssl_client_crt_file", Inert: true},
		{Name: "remote_ssl_client_key_file", Inert: true},
		{Name: "remote_ssl_verify_server_crt", Kind: Bool, Default: false, Inert: true},
		{Name: "remote_timeout", Kind: Float, Default: 60, Inert: true, Help: "timeout of http: checks in seconds"},
	})
}

func middlewareOptions() []Option {
	return group("oslo_middleware", []Option{
		{Name: "enable_proxy_headers_parsing", Kind: Bool, Default: false, Help: "use the Forwarded or X-Forwarded-* headers from a reverse proxy"},
		{Name: "http_basic_auth_user_file", Default: "/etc/htpasswd", Inert: true, Help: "unused"},
	})
}

func corsOptions() []Option {
	return group("cors", []Option{
		{Name: "allow_credentials", Kind: Bool, Default: true, Help: "allow cross-origin requests with credentials"},
		{Name: "allow_headers", Kind: List, Help: "additional request headers to allow, such as X-Auth-Token"},
		{Name: "allow_methods", Kind: List, Default: []string{"OPTIONS", "GET", "HEAD", "POST", "PUT", "DELETE", "TRACE", "PATCH"}, Help: "methods to allow in cross-origin requests"},
		{Name: "allowed_origin", Kind: List, Help: "origins that may call the API from a browser, as SCHEME://HOST[:PORT] or *"},
		{Name: "expose_headers", Kind: List, Help: "additional response headers that scripts may read"},
		{Name: "max_age", Kind: Int, Default: 3600, Help: "seconds for which a browser may cache a preflight response"},
	})
}
