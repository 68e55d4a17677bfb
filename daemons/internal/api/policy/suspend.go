package policy

import (
	"cmp"
	"errors"
	"fmt"
)

// ErrSuspended reports that the current rules are unknown, because a policy file is unusable.
var ErrSuspended = errors.New("cannot load the policy")

// Suspend makes [Enforcer.Authorize] fail until the next [Enforcer.Replace]. It must not run concurrently with Replace.
func (e *Enforcer) Suspend(cause error) {
	rules := *cmp.Or(e.current.Load(), &ruleSet{})
	rules.suspended = fmt.Errorf("%w: %w", ErrSuspended, cause)
	e.current.Store(&rules)
}

// Err returns an error that wraps [ErrSuspended] and its cause while e is suspended, and nil otherwise.
func (e *Enforcer) Err() error { return e.current.Load().suspended }

// AuthorizeWithLastRules is like [Enforcer.Authorize], but a suspended enforcer applies the rules that it had before.
func (e *Enforcer) AuthorizeWithLastRules(rule string, target, creds Values) error {
	rules := *e.current.Load()
	rules.suspended = nil
	return rules.authorize(rule, target, creds)
}
