package policy

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
)

// Rule is a registered default.
type Rule struct {
	// Name is what is asked for: cyborg:arq:create.
	Name string
	// Check is the rule's text.
	Check string
	// Deprecated is the text of its predecessor, which also counts unless
	// EnforceNewDefaults is set or the rule is overridden; empty means none.
	Deprecated string
	// ProjectScope refuses tokens of the system and of a domain.
	ProjectScope bool
}

// Config are the options of [oslo_policy] that matter. The zero value uses
// deprecated predecessors and does not look at the scope of tokens.
type Config struct {
	// EnforceNewDefaults ignores the deprecated predecessors.
	EnforceNewDefaults bool
	// EnforceScope refuses tokens whose scope a rule does not allow.
	EnforceScope bool
}

// Enforcer answers whether a caller may do something. It is safe for concurrent use.
type Enforcer struct{ now atomic.Pointer[ruleSet] }

// ruleSet is all rules at one time; it does not change.
type ruleSet struct {
	rules  map[string]check
	scoped map[string]bool
	doubts []string
}

// Replace makes the enforcer answer as another one does.
func (e *Enforcer) Replace(other *Enforcer) { e.now.Store(other.now.Load()) }

// Doubts are the rules of an operator that nobody asks for, and those that refer to a rule which does not exist.
func (e *Enforcer) Doubts() []string { return e.now.Load().doubts }

// DeniedError says that a rule does not pass. Its text is the peer's.
type DeniedError struct {
	// Rule is the name of the rule.
	Rule string
}

func (e *DeniedError) Error() string {
	return "Access was denied to the following resource: " + e.Rule
}

// New builds an enforcer from defaults and an operator's overrides ([ParseFile]). Every default that cannot be read is
// reported, and denies.
func New(defaults []Rule, overrides Rules, c Config) (*Enforcer, error) {
	e := &ruleSet{rules: map[string]check{}, scoped: map[string]bool{}}
	var problems []error
	read := func(name, rule string) check {
		parsed, err := parse(rule)
		if err != nil {
			problems = append(problems, fmt.Errorf("policy rule %s: %w", name, err))
		}
		return parsed
	}
	for _, r := range defaults {
		e.rules[r.Name] = read(r.Name, r.Check)
		e.scoped[r.Name] = r.ProjectScope && c.EnforceScope
		if r.Deprecated != "" && !c.EnforceNewDefaults {
			e.rules[r.Name] = anyOf{e.rules[r.Name], read(r.Name, r.Deprecated)}
		}
	}
	known := slices.Sorted(maps.Keys(e.rules))
	maps.Copy(e.rules, overrides)
	e.doubts = doubts(known, overrides, e.rules)
	out := &Enforcer{}
	out.now.Store(e)
	return out, errors.Join(problems...)
}

// Authorize returns nil when the rule passes, else a *[DeniedError]. A rule that
// does not exist never passes.
func (e *Enforcer) Authorize(rule string, target, creds Values) error {
	return e.now.Load().authorize(rule, target, creds)
}

func (e *ruleSet) authorize(rule string, target, creds Values) error {
	c, known := e.rules[rule]
	if !known || e.scoped[rule] && !projectScoped(creds) {
		return &DeniedError{Rule: rule}
	}
	if !c.allows(request{target: target, creds: creds, rules: e.rules}) {
		return &DeniedError{Rule: rule}
	}
	return nil
}

// projectScoped tells tokens of the system and of a domain apart from those of a
// project; one without any scope counts as the latter, as in oslo.policy.
func projectScoped(creds Values) bool {
	for _, scope := range []string{"system_scope", "domain_id"} {
		if v, _ := creds[scope].(string); v != "" {
			return false
		}
	}
	return true
}
