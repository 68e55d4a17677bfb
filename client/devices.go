package client

import (
	"context"
	"net/http"
)

// Device is a physical accelerator.
type Device struct {
	UUID            string `json:"uuid"`
	Type            string `json:"type"`
	Vendor          string `json:"vendor"`
	Model           string `json:"model"`
	Hostname        string `json:"hostname"`
	StdBoardInfo    string `json:"std_board_info"`
	VendorBoardInfo string `json:"vendor_board_info"`
	// Status is "enabled" or "maintaining". It is empty below microversion 2.3.
	Status string `json:"status"`
	Metadata
}

// DeviceFilter selects the devices that match all of its non-empty fields.
type DeviceFilter struct {
	Type, Vendor, Hostname string
	ListOptions
}

// ListDevices returns the matching devices.
func (c *Client) ListDevices(ctx context.Context, f DeviceFilter) ([]Device, error) {
	path := withQuery("/devices", map[string]string{"type": f.Type, "vendor": f.Vendor, "hostname": f.Hostname})
	return listAll[Device](ctx, c, f.addFilters(path, ""))
}

// GetDevice returns one device.
func (c *Client) GetDevice(ctx context.Context, uuid string) (device Device, err error) {
	err = c.sendToMember(ctx, http.MethodGet, "/devices/%s", uuid, expectKey("uuid", &device))
	return device, err
}

// DisableDevice makes a device unschedulable. Existing guests keep it.
func (c *Client) DisableDevice(ctx context.Context, uuid string) error {
	return c.sendToMember(ctx, http.MethodPost, "/devices/%s/disable", uuid, nil)
}

// EnableDevice reverses [Client.DisableDevice].
func (c *Client) EnableDevice(ctx context.Context, uuid string) error {
	return c.sendToMember(ctx, http.MethodPost, "/devices/%s/enable", uuid, nil)
}
