package authtoken

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/go-cyborg/cyborg/daemons/internal/api"
)

// longest is the longest token that is asked about, in bytes: web servers take headers of 8190.
const longest = 8000

// firstPause is the time before a question is repeated for the first time; each later one is twice as long.
const firstPause = 500 * time.Millisecond

// questions asks Keystone about tokens.
type questions struct {
	client  *gophercloud.ServiceClient
	options Options
	outage  outage
}

// ask returns the holder of a token, or [api.ErrUnauthorized].
func (q *questions) ask(ctx context.Context, token string, expired bool) (*holder, error) {
	if len(token) > longest {
		return nil, api.ErrUnauthorized
	}
	d, err := q.describe(ctx, token, expired)
	switch {
	case gophercloud.ResponseCodeIs(err, http.StatusNotFound):
		err = api.ErrUnauthorized
	case err != nil:
		err = explain(err)
		q.outage.begin(ctx, q.options.Log, err)
		return nil, err
	}
	q.outage.end(ctx, q.options.Log)
	if err != nil {
		return nil, err
	}
	return d.holder(q.options.ServiceType), nil
}

// describe asks, and again when there was no connection.
func (q *questions) describe(ctx context.Context, token string, expired bool) (*description, error) {
	query := url.Values{}
	if q.options.NoCatalog {
		query.Set("nocatalog", "1")
	}
	if expired {
		query.Set("allow_expired", "1")
	}
	address := q.client.ServiceURL("auth", "tokens")
	if len(query) > 0 {
		address += "?" + query.Encode()
	}
	headers := map[string]string{
		"X-Subject-Token":                 token,
		"OpenStack-Identity-Access-Rules": "1", // they are heeded here; else Keystone refuses tokens that have some
	}
	pause := firstPause
	for n := 0; ; n++ {
		var answer struct {
			Token description `json:"token"`
		}
		_, err := q.client.Get(ctx, address, &answer, &gophercloud.RequestOpts{MoreHeaders: headers})
		if err == nil && answer.Token.User.ID == "" {
			err = errors.New("the answer of keystone names no user")
		}
		if broken, ok := errors.AsType[*net.OpError](err); !ok || broken.Timeout() || n >= q.options.Retries {
			return &answer.Token, err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		pause *= 2
	}
}

// explain says why a token could not be checked, without the text of the answer, which may quote the token.
func explain(err error) error {
	answered, ok := errors.AsType[gophercloud.ErrUnexpectedResponseCode](err)
	switch {
	case !ok:
		return err
	case answered.Actual == http.StatusForbidden:
		return fmt.Errorf("keystone lets the user of [%s] check no tokens (403): give it the role service", section)
	}
	return fmt.Errorf("keystone answered %d to %s %s", answered.Actual, answered.Method, answered.URL)
}
