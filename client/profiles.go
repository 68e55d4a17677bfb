package client

import (
	"context"
	"net/http"
	"strings"
)

// Profile is a device profile: a named set of accelerator requirements that a flavor can refer to.
type Profile struct {
	UUID        string `json:"uuid,omitempty"`
	Name        string `json:"name"`
	Description string `json:"description,omitempty"`
	// Groups are the request groups, such as {"resources:PGPU": "1"}. Each is satisfied by one resource provider.
	Groups []map[string]string `json:"groups"`
}

// CreateProfile creates a device profile. The server chooses the UUID if it is empty.
func (c *Client) CreateProfile(ctx context.Context, p Profile) (created Profile, err error) {
	err = c.sendRequest(ctx, http.MethodPost, "/device_profiles", []Profile{p}, &created)
	return created, err
}

// ListProfiles returns the device profiles with the given names, or all if no name is given.
func (c *Client) ListProfiles(ctx context.Context, names ...string) ([]Profile, error) {
	var body struct {
		Profiles []Profile `json:"device_profiles"`
	}
	err := c.sendRequest(ctx, http.MethodGet, withQuery("/device_profiles", map[string]string{"name": strings.Join(names, ",")}), nil, &body)
	return body.Profiles, err
}

// GetProfile returns a device profile by UUID or, from microversion 2.2, by name.
func (c *Client) GetProfile(ctx context.Context, id string) (Profile, error) {
	var body struct {
		Profile Profile `json:"device_profile"`
	}
	err := c.sendToMember(ctx, http.MethodGet, "/device_profiles/%s", id, &body)
	return body.Profile, err
}

// DeleteProfile deletes a device profile by UUID or name. It fails while an ARQ uses the profile.
func (c *Client) DeleteProfile(ctx context.Context, id string) error {
	return c.sendToMember(ctx, http.MethodDelete, "/device_profiles/%s", id, nil)
}
