package tour_test

import (
	"slices"
	"testing"

	"github.com/go-cyborg/cyborg/client"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/nova"
	"github.com/go-cyborg/cyborg/daemons/internal/test/scene"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
)

// This test shows each of Nova's steps. The others call [testcloud.Cloud.Boot] instead.
func TestServerHasADeviceFromBindToUnbind(t *testing.T) {
	scene.RunBay(t, describeGPUs(""), func(b scene.Bay) {
		ctx := b.Context()
		gpu := b.Host.Provider(firstGPU)

		// An operator creates the device profile of a flavor.
		_, err := b.Client.CreateProfile(ctx, client.Profile{Name: "gpu", Groups: []map[string]string{{"resources:CUSTOM_PCI": "1"}}})
		b.Must(err)

		// Nova schedules a server, creates an accelerator request (ARQ), and binds it to the chosen provider.
		server := b.NewServer()
		b.Must(server.Allocate(gpu))
		server.RunOn(b.Host)
		created, err := b.Client.CreateARQs(ctx, "gpu")
		b.Must(err)
		request := created[0].UUID
		b.Must(b.Client.Bind(ctx, client.Binding{ARQ: request, Hostname: "cn1", ProviderUUID: gpu.UUID, InstanceUUID: server.ID}))

		// Nova waits for Cyborg's event, and then asks which device to attach.
		testutil.Eventually(b.T, waitLimit, "an event for Nova", func() bool { return len(b.Nova.Notifications()) > 0 })
		want := []nova.Event{{Name: "accelerator-request-bound", ServerUUID: server.ID, Tag: request, Status: "completed"}}
		if got := b.Nova.Notifications()[0].Events; !slices.Equal(got, want) {
			b.Errorf("Nova receives %+v, want %+v", got, want)
		}
		b.WantStart(server, firstGPU)

		// After the unbind, another server can have the device.
		b.Must(b.Client.Unbind(ctx, request))
		b.Must(server.Allocate())
		b.WantStart(b.Boot(gpu), firstGPU)
		server.Delete()
	})
}

func TestOrphanedARQOfADeletedServerIsCollected(t *testing.T) {
	scene.RunBay(t, describeGPUs(""), func(b scene.Bay) {
		gpu := b.Host.Provider(firstGPU)
		server := b.Boot(gpu)

		// Nova deletes the server and its allocation, but does not tell Cyborg.
		b.Nova.MarkDeleted(server.ID)
		b.Must(server.Allocate())

		testutil.Eventually(b.T, waitLimit, "the release of the ARQ", func() bool {
			b.Host.AwaitPeriod()
			return len(server.ARQs()) == 0
		})
		awaitFree(b, gpu, 1)
		b.WantStart(b.Boot(gpu), firstGPU)
	})
}
