// Package policy authorizes API requests with the rule language of oslo.policy. `@` and the empty rule allow; `!`
// denies. The checks `role:NAME`, `rule:NAME` and `attribute:value` can be combined with `and`, `or`, `not` and
// parentheses. %(name)s inserts a value from the target.
//
// [Defaults] are the rules of Cyborg 17.0.0. An operator's policy.yaml overrides
// them by name ([ParseFile]). An [Enforcer] is built once from both:
//
//	e, err := policy.New(policy.Defaults(), overrides, policy.Config{EnforceScope: true})
//	err = e.Authorize("cyborg:arq:create", target, credentials)
//
// As in oslo.policy, a default rule also passes if its deprecated predecessor passes. Overriding the rule or setting
// EnforceNewDefaults disables the predecessor.
//
// The package does no I/O; http: and https: checks are unsupported and fail closed. An Enforcer is safe for concurrent
// use. The behavior follows the oslo.policy shipped with Cyborg 17.0.0.
package policy
