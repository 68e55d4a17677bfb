package policy

import (
	"maps"
	"slices"
	"strings"
)

// Answer is what a rule says of a caller, and why.
type Answer struct {
	Rule    string `json:"rule"`
	Allowed bool   `json:"allowed"`
	// By is the way to the check that allows: names of rules and at last a check. Of what is refused it is the rule.
	By string `json:"by"`
}

// Operations are the names of the rules that the API asks, in order.
func (e *Enforcer) Operations() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(e.now.Load().rules)), func(name string) bool { return !strings.Contains(name, ":") })
}

// Explain answers as [Enforcer.Authorize] does, with the reason.
func (e *Enforcer) Explain(rule string, target, creds Values) Answer {
	return e.now.Load().explain(rule, target, creds)
}

func (e *ruleSet) explain(rule string, target, creds Values) Answer {
	a := Answer{Rule: rule, Allowed: e.authorize(rule, target, creds) == nil}
	c, known := e.rules[rule]
	switch {
	case !known:
		a.By = "there is no such rule"
	case a.Allowed:
		a.By = why(c, request{target: target, creds: creds, rules: e.rules})
	case e.scoped[rule] && !projectScoped(creds):
		a.By = "a token for a project is needed: [oslo_policy] enforce_scope"
	default:
		a.By = textOf(c)
	}
	return a
}

// why follows what passes, down to a check that is no alternative.
func why(c check, r request) string {
	switch c := c.(type) {
	case anyOf:
		for _, part := range c {
			if part.allows(r) {
				return why(part, r)
			}
		}
	case ruleIs:
		r.depth++
		return textOf(c) + " > " + why(r.rules[c.name], r)
	}
	return textOf(c)
}

// textOf writes a check in the rule language.
func textOf(c check) string {
	switch c := c.(type) {
	case constant:
		if c {
			return "@"
		}
		return "!"
	case allOf:
		return joined(c, " and ")
	case anyOf:
		return joined(c, " or ")
	case negation:
		return "not " + inner(c.of)
	case roleIs:
		return "role:" + c.role
	case ruleIs:
		return "rule:" + c.name
	case valueIs:
		return c.kind + ":" + c.match
	}
	return "?"
}

func joined(parts []check, operator string) string {
	texts := make([]string, len(parts))
	for i, p := range parts {
		texts[i] = inner(p)
	}
	return strings.Join(texts, operator)
}

func inner(c check) string {
	switch c.(type) {
	case allOf, anyOf:
		return "(" + textOf(c) + ")"
	}
	return textOf(c)
}
