package nova

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/go-cyborg/cyborg/internal/backoff"
)

// Microversion is that of the compute API which every request asks for, as Cyborg 17 does.
const Microversion = "2.82"

const (
	serviceType = "compute" // gophercloud's name, which decides the header of the microversion
	eventsPath  = "os-server-external-events"
	// A Nova that cannot be reached, or says that it is not there (503), is tried again within patience.
	maxTries = 3
	patience = 5 * time.Second
)

// Client tells Nova over its compute API. It is safe for concurrent use.
type Client struct {
	service *gophercloud.ServiceClient
}

// New makes a client from an authenticated service client of type compute, which is not changed.
func New(service *gophercloud.ServiceClient) *Client {
	own := *service
	own.Type, own.Microversion = serviceType, Microversion
	return &Client{service: &own}
}

// ResponseError says that Nova did not take the events. It maps to Cyborg's InvalidAPIResponse and has its text.
type ResponseError struct {
	Status int    // of the answer
	Detail string // what was wrong with it
	URL    string // where the events went; "" when nobody knows
}

func (e *ResponseError) Error() string {
	text := "Bad API response from Nova for " + eventsPath + " API. Details: " + e.Detail
	if e.URL != "" {
		text += " (" + e.URL + ")"
	}
	return text
}

// Notify sends one notification. Nova answers 207 with code 422 for every event while an instance has no host yet:
// that is no error, because Nova then asks for resolved requests itself before it waits. Any other answer than that
// and 200 is a *[ResponseError]. An unreachable Nova, a failed log-in and status 503 are tried three times within 5 s.
// How long one request waits for its answer is up to the service client.
func (c *Client) Notify(ctx context.Context, events []Event) error {
	start := time.Now()
	for try := 1; ; try++ {
		err := c.send(ctx, events)
		if err == nil || try == maxTries || ctx.Err() != nil || !Unavailable(err) {
			return err
		}
		wait := backoff.Policy{Initial: patience / 4}.Delay(try - 1)
		if time.Since(start)+wait > patience {
			return err
		}
		if backoff.Sleep(ctx, wait) != nil {
			return errors.Join(err, ctx.Err())
		}
	}
}

// Unavailable reports whether an error of [Client.Notify] means that Nova is not there, for whichever instance: no answer,
// no log-in, or 503.
func Unavailable(err error) bool {
	if answered, ok := errors.AsType[*ResponseError](err); ok {
		return answered.Status == http.StatusServiceUnavailable
	}
	return true
}

// Refused reports whether an error of [Client.Notify] means that Nova does not want the events. It would not want them later
// either: there is no such instance. Other statuses, a proxy's 429 or a refused token, are trouble that passes.
func Refused(err error) bool {
	answered, ok := errors.AsType[*ResponseError](err)
	return ok && slices.Contains([]int{http.StatusMultiStatus, http.StatusBadRequest, http.StatusNotFound}, answered.Status)
}

func (c *Client) send(ctx context.Context, events []Event) error {
	var code gophercloud.ErrUnexpectedResponseCode
	resp, err := c.service.Request(ctx, http.MethodPost, c.service.ServiceURL(eventsPath), &gophercloud.RequestOpts{
		JSONBody: Body{Events: events}, OkCodes: []int{http.StatusOK, http.StatusMultiStatus}, KeepResponseBody: true,
	})
	switch {
	case errors.As(err, &code):
		return &ResponseError{code.Actual, fmt.Sprintf("Failed to send events %s: HTTP %d: %s", pythonList(events), code.Actual, code.Body), code.URL}
	case err != nil:
		return fmt.Errorf("tell nova: %w", err)
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode == http.StatusOK {
		return nil
	}
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return fmt.Errorf("tell nova: %w", err)
	}
	if why := multiStatus(text); why != "" {
		refused := &ResponseError{Status: http.StatusMultiStatus, Detail: why}
		if resp.Request != nil {
			refused.URL = resp.Request.URL.Redacted()
		}
		return refused
	}
	return nil
}

// multiStatus says what is wrong with the body of a 207; "" is nothing.
func multiStatus(text []byte) string {
	var body struct {
		Events []struct {
			Code       int    `json:"code"`
			ServerUUID string `json:"server_uuid"`
		} `json:"events"`
	}
	if err := json.Unmarshal(text, &body); err != nil || len(body.Events) == 0 {
		return "HTTP 207 without events"
	}
	first := body.Events[0]
	for _, e := range body.Events[1:] {
		if e.Code != first.Code {
			return "All event responses are expected to have the same event code. Instance: " + first.ServerUUID
		}
	}
	if first.Code == http.StatusUnprocessableEntity {
		return ""
	}
	return fmt.Sprintf("Unexpected event code %d for instance %s", first.Code, first.ServerUUID)
}

// pythonList writes events as the peer's message has them.
func pythonList(events []Event) string {
	parts := make([]string, len(events))
	for i, e := range events {
		parts[i] = fmt.Sprintf("{'name': '%s', 'server_uuid': '%s', 'tag': '%s', 'status': '%s'}", e.Name, e.ServerUUID, e.Tag, e.Status)
	}
	return "[" + strings.Join(parts, ", ") + "]"
}
