package policy

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/goccy/go-yaml"

	"github.com/go-cyborg/cyborg/daemons/internal/config/textfile"
	"github.com/go-cyborg/cyborg/internal/spelling"
)

// Rules are the rules of policy files by their names.
type Rules map[string]check

// ParseFile reads a policy file: a YAML (or JSON) mapping from rule name to rule, the last one where a name stands twice.
// A rule is text, or a list of lists as in old files: one of the inner lists must pass, with each of its checks.
//
// A file that is not UTF-8 is a *[textfile.EncodingError]. Each rule that cannot be read is reported. Curly quotes are no
// quotes, so a rule with them would count for nobody: they are refused.
func ParseFile(content []byte) (Rules, error) {
	text, err := textfile.Decode(content)
	if err != nil {
		return nil, err
	}
	if err := flat(text); err != nil {
		return nil, err
	}
	read := map[string]any{}
	if err := yaml.UnmarshalWithOptions([]byte(text), &read, yaml.AllowDuplicateMapKey()); err != nil {
		return nil, fmt.Errorf("policy file is not a mapping from rule names to rules: %w", &yamlError{err, text})
	}
	rules := Rules{}
	var problems []error
	for _, name := range slices.Sorted(maps.Keys(read)) {
		text, _ := read[name].(string)
		odd := cmp.Or(spelling.Lookalike(name), spelling.Lookalike(text))
		if odd != "" {
			problems = append(problems, fmt.Errorf("rule %s: %s", name, odd))
			continue
		}
		if rules[name], err = parseValue(read[name]); err != nil {
			problems = append(problems, fmt.Errorf("rule %s: %w", name, err))
		}
	}
	if err := errors.Join(problems...); err != nil {
		return nil, err
	}
	return rules, nil
}

// parseValue reads a rule as it stands in a file. One without a value allows, like an empty one.
func parseValue(rule any) (check, error) {
	switch rule := rule.(type) {
	case nil:
		return constant(true), nil
	case string:
		return parse(rule)
	case []any:
		return parseList(rule)
	}
	return constant(false), fmt.Errorf("%v is neither text nor a list of checks; write a rule in quotes", rule)
}

// parseList reads the lists of old files. An empty one allows; empty lists in it do not count.
func parseList(rule []any) (check, error) {
	if len(rule) == 0 {
		return constant(true), nil
	}
	var alternatives anyOf
	for _, part := range rule {
		checks, many := part.([]any)
		if !many && part != nil && part != "" {
			checks = []any{part}
		}
		var all allOf
		for _, c := range checks {
			text, ok := c.(string)
			if !ok {
				return constant(false), fmt.Errorf("%v in a list is no check; a rule has no more than lists of checks in a list", c)
			}
			parsed, err := parseCheck(text)
			if err != nil {
				return constant(false), err
			}
			all = append(all, parsed)
		}
		if all != nil {
			alternatives = append(alternatives, all)
		}
	}
	return alternatives, nil
}

// The limits of a policy file. Cyborg's own rules are 6 KiB, without brackets in brackets.
const (
	maxSize    = 1 << 20 // bytes
	maxNesting = 16
)

// flat refuses what the YAML parser would need gigabytes for: lists and mappings deep in others. Quoted text and comments
// may hold any brackets.
func flat(text string) error {
	if len(text) > maxSize {
		return fmt.Errorf("policy file of %d bytes: no more than %d are read", len(text), maxSize)
	}
	depth := 0
	for i, line := range strings.Split(text, "\n") {
		line = quotedOrComment.ReplaceAllString(line, "")
		deepest := depth + strings.Count(line, "- ")
		for _, c := range line {
			switch c {
			case '{', '[':
				depth++
			case '}', ']':
				depth = max(0, depth-1)
			}
			deepest = max(deepest, depth)
		}
		if deepest > maxNesting {
			return fmt.Errorf("policy file, line %d: more than %d lists or mappings in each other; write one rule on a line, as NAME: \"RULE\"", i+1, maxNesting)
		}
	}
	return nil
}

var quotedOrComment = regexp.MustCompile(`"(\\.|[^"\\])*"|'[^']*'|(^|\s)#.*`)

// yamlError is a parser's error on one line, without the excerpt of the file that the parser adds.
type yamlError struct {
	err  error
	text string
}

func (e *yamlError) Error() string {
	at, ok := errors.AsType[yaml.Error](e.err)
	if !ok || at.GetToken() == nil || at.GetToken().Position == nil {
		return strings.ReplaceAll(e.err.Error(), "\n", " ")
	}
	number, line := at.GetToken().Position.Line, ""
	if lines := strings.Split(e.text, "\n"); number > 0 && number <= len(lines) {
		line = lines[number-1]
	}
	return fmt.Sprintf("line %d: %s", number, cmp.Or(spelling.Lookalike(line), at.GetMessage()))
}

// Unwrap returns the parser's error.
func (e *yamlError) Unwrap() error { return e.err }
