package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
)

// listAll returns all devices or deployables, following the next links that [api] max_limit causes. It uses only the
// query of a link, so tokens are never sent to another address. If any page fails, it returns no items.
func listAll[T any](ctx context.Context, c *Client, path string) ([]T, error) {
	collection, _, _ := strings.Cut(path, "?")
	all := []T{}
	for seen := map[string]bool{}; !seen[path]; {
		seen[path] = true
		var page struct {
			Devices, Deployables []T // a response has one of the two
			Next                 string
		}
		if err := c.sendRequest(ctx, http.MethodGet, path, nil, &page); err != nil {
			return nil, err
		}
		all = append(append(all, page.Devices...), page.Deployables...)
		if page.Next == "" {
			return all, nil
		}
		next, err := url.Parse(page.Next)
		if err != nil {
			return nil, fmt.Errorf("list %s: invalid next link: %w", collection, err)
		}
		path = collection + "?" + next.RawQuery
	}
	return nil, fmt.Errorf("list %s: the next link repeats the page %q", collection, path)
}
