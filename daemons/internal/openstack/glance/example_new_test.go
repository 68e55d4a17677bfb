package glance_test

import (
	"fmt"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/go-cyborg/cyborg/daemons/internal/openstack/glance"
)

func ExampleNew() {
	client := glance.New(&gophercloud.ServiceClient{ProviderClient: &gophercloud.ProviderClient{}, Endpoint: "http://glance.example/v2/"})
	fmt.Println(client != nil)
	// Output: true
}
