package client

import (
	"context"
	"net/http"
	"strings"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/go-cyborg/cyborg/arq"
)

// Service describes the API's versions.
type Service struct {
	Name           string    `json:"name"`
	Description    string    `json:"description"`
	Versions       []Version `json:"versions"`
	DefaultVersion Version   `json:"default_version"`
}

// Version is a major version of the API with its range of microversions.
type Version struct {
	ID         string `json:"id"`
	Status     string `json:"status"`
	MinVersion string `json:"min_version"`
	MaxVersion string `json:"max_version"`
	Links      Links  `json:"links"`
}

// GetService returns the document at the root of the API. To choose a microversion, call [Client.Negotiate].
func (c *Client) GetService(ctx context.Context) (s Service, err error) {
	root := c.WithMicroversion(arq.MicroversionMin)
	root.base = strings.TrimSuffix(c.base, "/v2")
	err = root.sendRequest(ctx, http.MethodGet, "/", nil, expectKey("versions", &s))
	return s, err
}

// CheckHealth calls /healthcheck. It returns an *[Error] with status 503 if an operator has disabled the server. A proxy
// that forwards only /accelerator does not offer this route.
func (c *Client) CheckHealth(ctx context.Context) error {
	root := strings.TrimSuffix(strings.TrimSuffix(c.base, "/v2"), "/"+serviceType)
	if strings.HasSuffix(root, ":/") { // "accelerator" was the host name
		root += "/" + serviceType
	}
	_, err := c.provider.Request(ctx, http.MethodGet, root+"/healthcheck", &gophercloud.RequestOpts{OkCodes: []int{http.StatusOK}})
	return convertError(err)
}
