package authtoken

import (
	"regexp"
	"slices"
	"strings"
)

// accessRule is what an application credential may be used for, as Keystone has it.
type accessRule struct {
	Service string `json:"service"`
	Method  string `json:"method"`
	Path    string `json:"path"`
}

// rule is one for this service.
type rule struct {
	method string
	path   *regexp.Regexp
}

func rulesFor(serviceType string, all []accessRule) []rule {
	var out []rule
	for _, r := range all {
		if r.Service != serviceType {
			continue
		}
		if path, err := regexp.Compile(pathPattern(r.Path)); err == nil {
			out = append(out, rule{r.Method, path})
		}
	}
	return out
}

// pathPattern turns the path of a rule into a regular expression: * and {name} stand for one part, ** for any number.
func pathPattern(path string) string {
	const part = "[^/]+"
	var out strings.Builder
	for path != "" {
		name, rest, closed := strings.Cut(path, "}")
		switch {
		case strings.HasPrefix(path, "**"):
			out.WriteString(".*")
			path = path[2:]
		case path[0] == '*':
			out.WriteString(part)
			path = path[1:]
		case closed && name[0] == '{':
			out.WriteString(part)
			path = rest
		default:
			end := strings.IndexAny(path[1:], "*{") + 1
			if end == 0 {
				end = len(path)
			}
			out.WriteString(regexp.QuoteMeta(path[:end]))
			path = path[end:]
		}
	}
	return "^" + out.String() + "$"
}

// allows reports whether the token is good for a request. The API serves each path with and without /accelerator, so a
// rule may name either.
func (h *holder) allows(method, path string) bool {
	other := "/" + accelerator + path
	if bare, prefixed := strings.CutPrefix(path, "/"+accelerator+"/"); prefixed {
		other = "/" + bare
	}
	return !h.limited || slices.ContainsFunc(h.rules, func(r rule) bool {
		return r.method == method && (r.path.MatchString(path) || r.path.MatchString(other))
	})
}
