package keystone

import "net/url"

// Choose is where a version document leads a client of Nova.
func Choose(at, text string) (string, bool) {
	u, err := url.Parse(at)
	if err != nil {
		return "", false
	}
	versions, err := document([]byte(text))
	if err != nil {
		return "", false
	}
	found, ok := apis["compute"].choose(u, versions)
	if !ok {
		return "", false
	}
	return found.String(), true
}
