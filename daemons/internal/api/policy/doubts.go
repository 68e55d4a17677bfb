package policy

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/internal/spelling"
)

// doubts finds what an operator's rules do not do: a name with a colon that nobody asks for, and references to rules that do
// not exist, which deny. A name without one may be there for other rules.
func doubts(known []string, overrides Rules, all map[string]check) (out []string) {
	used := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(overrides)) {
		for _, other := range references(overrides[name]) {
			used[other] = true
			if _, there := all[other]; !there {
				out = append(out, fmt.Sprintf("%s refers to rule:%s, which does not exist and denies%s", name, other, meant(other, known)))
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(overrides)) {
		if strings.HasPrefix(name, "cyborg:") && !slices.Contains(known, name) && !used[name] {
			out = append(out, fmt.Sprintf("%s has no effect: nothing asks for it%s", name, meant(name, known)))
		}
	}
	return out
}

func meant(name string, known []string) string {
	if other := spelling.Meant(name, known); other != "" {
		return " (did you mean " + other + "?)"
	}
	return ""
}

// references are the rules that a check names.
func references(c check) (out []string) {
	switch c := c.(type) {
	case allOf:
		for _, part := range c {
			out = append(out, references(part)...)
		}
	case anyOf:
		for _, part := range c {
			out = append(out, references(part)...)
		}
	case negation:
		return references(c.of)
	case ruleIs:
		return []string{c.name}
	}
	return out
}
