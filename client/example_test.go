package client_test

import (
	"context"
	"fmt"
	"log"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"

	"github.com/go-cyborg/cyborg/client"
)

// This example lists the GPUs of the cloud that the OS_* environment variables name.
func Example() {
	ctx := context.Background()
	credentials, err := openstack.AuthOptionsFromEnv()
	if err != nil {
		log.Fatal(err)
	}
	provider, err := openstack.AuthenticatedClient(ctx, credentials)
	if err != nil {
		log.Fatal(err)
	}
	cyborg, err := client.New(provider, gophercloud.EndpointOpts{})
	if err != nil {
		log.Fatal(err)
	}
	devices, err := cyborg.ListDevices(ctx, client.DeviceFilter{Type: "GPU"})
	if err != nil {
		log.Fatal(err)
	}
	for _, device := range devices {
		fmt.Println(device.Hostname, device.Model)
	}
}
