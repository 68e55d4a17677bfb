package config

func policyOptions() []Option {
	return group("oslo_policy", []Option{
		{Name: "enforce_new_defaults", Kind: Bool, Default: false, Help: "ignore deprecated defaults"},
		{Name: "enforce_scope", Kind: Bool, Default: true, Removal: "oslo.policy will remove it", Help: "check token scope"},
		{Name: "policy_default_rule", Default: "default", Inert: true, Help: "a rule that does not exist denies"},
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
		{Name: "enable_proxy_headers_parsing", Kind: Bool, Default: false, Help: "use X-Forwarded-* headers from a reverse proxy"},
		{Name: "http_basic_auth_user_file", Default: "/etc/htpasswd", Inert: true, Help: "unused"},
	})
}
